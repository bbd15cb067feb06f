// CommandTap: a second pair of command rings between a node and its engine, so that checkers see
// each command. Owned by a machine; single-threaded.
#pragma once

#include <functional>
#include <vector>

#include "core/api/commands.h"

namespace starling::sim {

class CommandTap {
 public:
  using Observer = std::function<void(const Command&)>;
  // Redirects `writer`, which must not be used after the tap's destruction.
  CommandTap(CommandWriter& writer, std::size_t ring_bytes, Observer observer)
      : memory_(2 * ring_footprint(ring_bytes) + cache_line_bytes),
        rings_{make_ring(arena_, ring_bytes), make_ring(arena_, ring_bytes)},
        engine_(std::exchange(writer, {std::move(rings_[0].first), std::move(rings_[1].first)})),
        observer_(std::move(observer)) {}

  // Passes on the commands that fit into the engine's rings. Returns true if there was one.
  bool forward() {
    bool forwarded = false;
    for (auto& [writer, reader] : rings_) {
      for (Bytes record; !(record = reader.front()).empty() && engine_.send_record(record);) {
        reader.drain(1, [this](Bytes sent) { observer_(decode_command(sent)); });
        forwarded = true;
      }
    }
    return forwarded;
  }

 private:
  std::vector<std::byte> memory_;
  Arena arena_{memory_};
  std::array<std::pair<RingWriter, RingReader>, 2> rings_;
  CommandWriter engine_;
  const Observer observer_;
};

}  // namespace starling::sim
