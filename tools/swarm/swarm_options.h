// SwarmOptions: the options of `starling swarm`, their flags and their validation.
//
// A value type, filled from the command line or by a test.
#pragma once

#include <expected>
#include <optional>
#include <string>

#include "agent/base/flags.h"
#include "core/swim/detect_time.h"
#include "tools/swarm/scenario.h"
#include "tools/swarm/timing.h"

namespace starling::agent::swarm {

// The transport between the engines.
enum class SwarmTransport : std::uint8_t {
  memory,   // in-process queues
  uring,    // loopback, with io_uring
  sockets,  // loopback, with ordinary system calls
};
std::optional<SwarmTransport> swarm_transport_from(std::string_view text);
std::string_view to_text(SwarmTransport transport);

struct SwarmOptions {
  std::uint32_t members = 1'000;
  std::uint32_t engines = 16;
  unsigned threads = 0;  // 0: one per core
  SwarmTransport transport = SwarmTransport::memory;
  Profile profile = Profile::lan;
  Duration probe_interval{};  // the probe interval; zero: chosen by choose_probe_interval()
  bool encrypt = false;
  // off by default: it takes half of the CPU time, and bandwidth is plentiful
  bool compress = false;
  std::uint64_t seed = 1;
  std::vector<ScenarioStep> steps;
  std::string json_path;               // empty: write no file
  std::uint64_t memory_bytes_max = 0;  // 0: 90 % of the free memory
  // The detection time that members announce shortly before a `kill` step crashes them.
  DetectTime detect;
  Duration timeout{};  // for the whole run; zero: the sum of all bounds

  Size size() const { return {members, engines}; }
};

// The flags of the command. Call finish() after parsing.
class SwarmFlags {
 public:
  FlagSet flags();
  // Returns the validated options or an error message.
  std::expected<SwarmOptions, std::string> finish();

 private:
  SwarmOptions options_;
  std::string scenario_;
};

// Returns an error that names the invalid option and its limit, or nullopt if all are valid.
std::optional<std::string> validate(const SwarmOptions& options);

}  // namespace starling::agent::swarm
