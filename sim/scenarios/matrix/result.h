// The parameters and the measurements of one run of the failure detector matrix. Value types.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::sim::matrix {

enum class Mode : std::uint8_t {
  detect,  // every member has a `detect` tag
  off,     // no member has a detection time
  swim,    // as `off`, and the suspicion timeout alone declares a member dead, as in memberlist
};
inline constexpr std::array all_modes{Mode::detect, Mode::off, Mode::swim};

constexpr std::string_view to_text(Mode mode) {
  return mode == Mode::detect ? "detect" : mode == Mode::off ? "off" : "swim";
}

struct Setup {
  Mode mode = Mode::detect;
  std::size_t size = 0;  // nodes
  std::uint32_t shards = 1;
  std::uint64_t seed = 1;
};

struct Measures {
  // Failures of a running member that a node with a working path to it reported. An episode counts
  // once, however many nodes report it.
  std::uint64_t false_failures = 0;
  double member_hours = 0;
  std::size_t victims = 0;  // nodes that stopped
  // Seconds until all survivors showed the last victims as failed. Infinite if that did not happen
  // in time, and unset if the scenario has no victim.
  std::optional<double> known_s;
  std::uint64_t peak = 0;        // most datagrams that any node sent, or received, in one second
  std::uint64_t probe_peak = 0;  // the same for datagrams with a ping, indirect ping, ack or nack
  double mean_per_s = 0;         // datagrams that the average node sent per second
};

struct Result {
  std::string scenario;
  Setup setup;
  Measures measures;
};

}  // namespace starling::sim::matrix
