// DpdkModule: the DPDK transport as a shared library that is loaded on demand.
//
// Linking DPDK loads fifteen libraries. That would cost every agent about a megabyte and some
// milliseconds at startup, even if it does not use DPDK. Programs therefore link this loader
// instead; the tests of the DPDK transport link the transport directly.
//
// The loader implements dpdk/open.h by loading libstarling_dpdk.so from the program's directory or
// from the install directory. The library must come from the same build as the program. It has its
// own copy of the starling code that it uses, and is never unloaded.
#pragma once

#include <expected>
#include <string>

#include "io/dpdk/open.h"

namespace starling::io {

// The function table that the library exports as dpdk_module_symbol. See dpdk/open.h.
struct DpdkModule {
  // Type sizes that the program and the library compare to detect a build mismatch.
  struct Build {
    std::size_t transport_options_bytes = sizeof(TransportOptions);
    std::size_t transport_counters_bytes = sizeof(TransportCounters);
    std::size_t transport_stats_bytes = sizeof(TransportStats);
    std::size_t opened_bytes = sizeof(OpenedDpdk);
    bool operator==(const Build&) const = default;
  };
  Build build;
  decltype(&start_dpdk) start;
  decltype(&open_dpdk) open;
};
// The name of the exported DpdkModule, for dlsym().
inline constexpr const char* dpdk_module_symbol = "starling_dpdk_module";

// Loads the library at `path` and returns its table, which stays valid until the process exits.
// Returns an error if dlopen() fails, if the library is not the DPDK module, or if it comes from a
// different build. Any thread may call this function.
std::expected<const DpdkModule*, std::string> load_dpdk_module(const std::string& path);

}  // namespace starling::io
