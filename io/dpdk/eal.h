// Starts DPDK's Environment Abstraction Layer (EAL) from a string of arguments.
//
// EAL is global and starts once per process, so the first caller's arguments apply to all. Any
// thread may start it, but start_eal() is not thread-safe. Start EAL before
// other threads write to stdout or stderr, because both are redirected during the call.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace starling::io {

// Splits `text` into words as a shell does. Whitespace separates words, '...' and "..." group them,
// and \ escapes the next character (inside "...", only " and \). Returns an error for an
// unterminated quote or a trailing backslash.
std::expected<std::vector<std::string>, std::string> split_arguments(std::string_view text);

// Returns EAL's argv: a program name, the defaults that `user_arguments` do not override, and then
// `user_arguments`. The defaults are no PCI scan, no runtime files, no telemetry, one core, and
// memory for `shards` shards. If `huge_pages` is false, the default is also --no-huge.
std::vector<std::string> eal_arguments(const std::vector<std::string>& user_arguments,
                                       bool huge_pages, std::uint32_t shards = 1);

// Extracts the errors of EAL and its option parser from `printed`, the captured stderr. Drops
// harmless lines and duplicates, and joins the remaining lines with "; ".
std::string eal_failure(std::string_view printed);

// The result of start_eal().
struct EalStart {
  bool huge_pages = false;  // EAL runs without --no-huge
  bool pci = false;         // EAL runs without --no-pci
  // Non-fatal errors that EAL printed, such as a device that it skipped. May be empty.
  std::string warnings;
};
// Starts EAL with `arguments` and the defaults of eal_arguments(). Preserves the calling thread's
// CPU affinity. If EAL is already running, succeeds only if `arguments` is the same string. If EAL
// fails to start, the error holds its full command line and its messages. A secondary process is
// an error, because it cannot configure a device.
std::expected<EalStart, std::string> start_eal(std::string_view arguments,
                                               std::uint32_t shards = 1);

}  // namespace starling::io
