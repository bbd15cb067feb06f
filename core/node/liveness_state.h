// Tethers: the memory of the streams that are held to learn when a process ends.
//
// What is done with ours is in rounds/liveness_dial.h, with those of others in
// exchange/liveness_accept.h. They are no sessions (node/session_pool.h): those are large, have
// deadlines, and strangers may take all of them. Owned by a Node; shard 0's, but for what each
// shard notes about those whom it watches. One thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "core/api/streams.h"
#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "core/node/bucket_map.h"
#include "wire/base/types.h"

namespace starling {

// A member that one of our shards wants to hold a tether to.
struct LivenessTarget {
  NameHash member{};
  Endpoint at;
};

// A stream from us to a member that we watch. All zero: none.
struct OutboundLiveness {
  enum class Stage : std::uint8_t {
    unused,
    rests,  // dialled when it is due
    dials,  // given up when it is due
    holds,
  };
  Stage stage = Stage::unused;
  bool wanted = false;               // still, by the shard that watches the member
  bool held = false;                 // the process that is there has taken one from us
  std::uint8_t failed_attempts = 0;  // ended at once, in a row
  ShardId observer{};                // the shard
  NameHash member{};
  Endpoint at;
  StreamId stream{};
  Instant due{};
  Instant held_since{};
};

// A stream from somebody who watches a member that we host. All zero: none.
struct InboundLiveness {
  bool used = false;
  StreamId stream{};
  NameHash meant{}, from{};
  IpAddress source;  // see core/base/source.h
};

// The machine of a member that this shard watches says that nobody listens there any more. All
// zero: none.
struct Refusal {
  bool used = false;
  std::uint8_t asked = 0;  // pings since
  NameHash member{};
  Instant since{};
  Instant due{};
};

struct LivenessConnections {
  // A member is watched by three, and watches as many; more while tables differ, and in a Serf
  // cluster with few starlings.
  static constexpr std::uint32_t own_max = 64;
  static constexpr std::uint32_t taken_max = 64;
  // Of those, from one source: all watchers may live behind one address, but no stranger has more.
  static constexpr std::uint32_t source_max = 8;

  // What is said once, sealed and behind the longest label.
  using Greeting = std::array<std::byte, 384>;

  explicit LivenessConnections(Arena& arena)
      : own(arena.make_zeroed<OutboundLiveness>(own_max)),
        greetings(arena.make_zeroed<Greeting>(own_max)),
        taken(arena.make_zeroed<InboundLiveness>(taken_max)),
        refusals(arena.make_zeroed<Refusal>(own_max)) {}
  static std::size_t footprint() {
    Footprint sum;
    sum.make_zeroed<OutboundLiveness>(own_max);
    sum.make_zeroed<Greeting>(own_max);
    sum.make_zeroed<InboundLiveness>(taken_max);
    sum.make_zeroed<Refusal>(own_max);
    return sum.total();
  }

  std::span<OutboundLiveness> own;
  std::span<Greeting> greetings;  // of each, until it is written
  std::span<InboundLiveness> taken;
  // Of each shard:
  std::span<Refusal> refusals;
  bool wished = false;  // its last list of wishes was not empty
};

}  // namespace starling
