// What single parts of the protocol remember between two turns.
//
// Each struct is a member of Node and belongs to the files named above it; scripts/checks/tidy.py
// keeps the others away.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <span>

#include "core/api/counters.h"
#include "core/api/options.h"
#include "core/base/time.h"
#include "core/base/token_bucket.h"
#include "core/node/bucket_map.h"
#include "core/node/left_listed.h"
#include "core/serf/lamport.h"
#include "core/serf/stop_rule.h"
#include "core/swim/dissemination.h"
#include "core/swim/recent_targets.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"
#include "wire/extension.h"

namespace starling {

struct ShardState;

// An indirect probe done for somebody else.
struct ProbeRelay {
  bool used = false;
  bool nack = false;
  SequenceNumber ours{};
  SequenceNumber theirs{};
  Endpoint requester;
  std::size_t gossip_bytes_max = 0;  // along with what is sent for it
};
// rounds/probe, node/probes.
struct Probing {
  std::uint32_t next = 0;  // the place of the hosted member whose tick comes next
  Instant tick_due{};
  // The hosted members that wait for acks: place + 1, by the low bits of the sequence number.
  std::span<std::uint32_t> prober_of;
  std::span<ProbeRelay> relays;
};

// rounds/gossip.
struct Gossiping {
  TokenBucket allowance;           // for gossip beyond memberlist's
  std::uint32_t dead_targets = 0;  // dead members that still get gossip, as of the last tick
  // What each shard's members, those of our kind apart, have not yet got of their share of packets.
  static constexpr std::int64_t nobody_yet = std::numeric_limits<std::int64_t>::min();
  std::array<std::int64_t, 2 * shards_max> due = [] {
    std::array<std::int64_t, 2 * shards_max> none;
    none.fill(nobody_yet);
    return none;
  }();
  std::array<RecentTargets, shards_max> recent;  // members here, by the shard whose rounds they got
  // Who has just got news along with pings and acks, by a hash of its address.
  struct Served {
    Endpoint at;
    std::uint32_t times = 0;
    Instant since{};
  };
  std::array<Served, 64> served{};
  std::uint64_t refutations = 0;  // as counted when the last of them got some
};

// Urgent news: node/urgent, rounds/urgent.
struct Urgency {
  static constexpr std::uint32_t news_max = 2'048;
  std::span<Subject> news;   // that those who follow us have not been told yet, the oldest first
  std::uint32_t count = 0;   // of them
  std::uint32_t next = 0;    // the follower who is told next,
  std::uint32_t packed = 0;  // of so many, if some have been told already
  std::uint32_t rounds = 0;  // left
  bool at_once = false;      // one of them begins in this turn
  std::uint64_t queued = 0;  // statements ever, when lone followers were told last
  Instant told_late_one{};   // who had missed a death: members/suspect
  // How often something was urgent lately, by subject.
  struct Said {
    Subject subject{};
    Instant since{};
    std::uint32_t times = 0;
  };
  std::array<Said, 256> said{};
};

// What holds from one reading of our followers to the next: rounds/followers.
struct SuccessorState {
  std::uint32_t looks_left_out = 0;  // before the list is read again; some only if it is long
  std::uint64_t reach = 0;           // how far behind our hash it ended
  Duration least_time{};             // shorter detection times are stretched to this
  // Who has come with a detection time since the last look. More in a second wait for the reading.
  std::array<Slot, 64> newcomers{};
  std::uint32_t count = 0;  // of them
};

// Addresses at which somebody has failed, for the sake of the others there: rounds/fallen.
struct HostFailure {
  enum class Phase : std::uint8_t {
    none,
    sought,  // others at this address are being looked for
    asked,   // one was found, and a jury sits
    gone,    // nobody answers there
  };
  Phase phase = Phase::none;
  Endpoint at;
  Instant since{};            // nobody has answered there
  Duration step{};            // of the jury; zero: none is needed
  Slot witness{};             // of the others the one who is to be missed soonest
  Duration patience{};        // his
  std::uint32_t unclear = 0;  // quorum_probes
};
struct HostFailures {
  std::array<HostFailure, 16> places;
  Slot next{};       // where the search of the table goes on
  Endpoint dialled;  // last, because somebody there came back
  Instant dialled_at{};
};

// The engine's first member was called dead, more than once: rounds/comeback, members/dead.
struct FlapDamping {
  bool asks = false;   // whether others reach it: a jury sits, or will
  bool weak = false;   // the last jury found that they hardly do
  bool waits = false;  // with its answer, until they do
  std::uint32_t failed_attempts = 0;
  Incarnation accused{};  // the highest
  Instant refuted{};      // when it was called dead last and said no; zero: never
};

// Members that have failed for us though no jury could confirm it: members/dead. We may be cut off.
struct UnconfirmedDeaths {
  struct Death {
    Slot slot = no_slot;
    Endpoint at;
    Instant since{};  // as its row has it
  };
  std::array<Death, 16> last;  // as many as a jury, each at another address
  Instant newest{};
};

// How the shard keeps up: node/keep_up.
struct OverloadState {
  Instant turn{};                     // when this one began
  Instant turn_due = Instant::max();  // when this shard asked to be called again
  Instant late_until{};
  std::uint32_t full_polls = 0;  // turns in a row that were handed a full burst
};

// Members that go: node/forget, rounds/reap.
struct Reaping {
  // Members pruned while they are still leaving go this many at a time; more wait for the reaper.
  static constexpr std::uint32_t prunes_max = 64;
  std::array<Slot, prunes_max> prunes;
  Instant crowded_sweep{};  // when the last sweep of a table with few free rows began
};

// Push/pull states that are being merged: exchange/merge.
struct Merging {
  std::uint32_t epoch = 0;        // names one of them
  std::span<std::uint32_t> left;  // by slot: the epoch in which it was listed as left
  LeftListed left_unknown;        // the same for names without a row
};

// What a shard adds to its node's push/pull state. The bytes lie in the shard's own memory.
struct LocalStatePart {
  Bytes nodes;     // node states
  Bytes left;      // names of left members
  Bytes statuses;  // names and status times
  std::uint32_t node_count = 0, left_count = 0, status_count = 0;
};
// A node's state, put together from the parts of all shards: exchange/image_gather.
struct LocalStateGather {
  MutableBytes part_buffer;
  LocalStatePart part;                           // what shard 0 has asked for last,
  std::uint64_t request = 0;                     // and with which request
  std::array<LocalStatePart, shards_max> parts;  // shard 0
};

// An event in the round under way.
struct RoundItem {
  EventId id{};
  GossipAction say{};
  std::uint8_t peers = 0;
};
// User events that this node talks about: rounds/rumours, exchange/event_ids. Front shard.
struct EventGossipState {
  static constexpr std::uint32_t events_max = 4'096;
  std::span<EventId> events;  // the longest first
  std::uint32_t events_count = 0;
  Instant next_round{};  // not before
  bool at_once = false;  // it begins in this turn
  // The round under way: what is said, to how many, and how many of them have been told.
  std::span<RoundItem> sayings;
  std::uint32_t sayings_count = 0;
  std::uint32_t peers = 0, told = 0, first = 0;
  std::uint64_t round = 0;
  std::array<std::uint8_t, shards_max> share{};  // of the peers, by shard
  std::array<Slot, stop_fanout_max> chosen;      // this shard's
  // What peers have answered to the checksums of the last round.
  std::uint32_t sums_sent = 0, sums_equal = 0, sums_different = 0;
};
// Ordered events: members/user_events, shard/commands_in.
struct OrderedEvents {
  LamportTime shared{};  // the time that those of this node share
  Instant shared_until{};
  Instant expected_until{};   // some have come lately, so more may
  Instant uncertain_since{};  // events wait to be told whether they are ordered
};
// The members of this shard that another shard's round of events goes to: rounds/rumours.
struct EventRound {
  ShardId shard{};
  std::uint64_t number = 0;
  std::uint32_t count = 0;
  std::array<Slot, stop_fanout_max> chosen;
};
// Lists of recent events, for members whose checksum differs: exchange/event_ids.
struct EventLists {
  static constexpr std::uint32_t tried_max = 1'024;
  std::uint32_t number = 0;  // of the last one that came
  // Pairs of checksums for which one was sent, by their low bits.
  std::span<std::uint32_t> tried;
  std::uint32_t failed_attempts = 0;  // sent in a row for such pairs, and nobody lacked anything
  std::uint32_t wait = 0;             // such pairs to let pass before the next one
  bool past_known = false;            // see note_past_known
  bool without_past = false;          // see note_join
  // Who got the newest ones. The ids that he says until then are those that ours lacked.
  struct Sent {
    Endpoint to;
    Instant until{};
  };
  std::array<Sent, 16> sent{};
  std::uint32_t sent_next = 0;
};

// A trace under way, of one event: exchange/event_trace. Front shard.
struct EventTracing {
  struct Asked {
    Endpoint at;
    bool answered = false;
  };
  std::span<Asked> asked;
  std::uint32_t count = 0;     // of them
  std::uint32_t awaited = 0;   // as many as the shards are to name
  std::uint32_t answered = 0;  // have answered
  std::uint32_t next = 0;      // whom to ask next in this round
  std::uint32_t rounds = 0;
  std::uint32_t number = 0;      // counts traces
  std::uint64_t request_id = 0;  // of the command; 0: no trace is under way
  EventId event{};
  Instant began{}, next_round{};
};

// User events that may have been missed: Lamport times before `to`, from `from` on. members/
// user_events, exchange/event_repair.
struct EventRepair {
  LamportTime from{}, to{};
  std::uint32_t tries = 0;  // members asked for them
};
// Lamport times of user events that later ones wait for: members/event_order.
struct EventOrder {
  LamportTime from{};  // everything before it was told or given up
  LamportTime to{};    // what is missing before it is given up when the timer is due
};

// All hosted members leave: shard/leave.
struct Leaving {
  bool all = false;              // they are to leave
  std::uint64_t request_id = 0;  // the command that wants it; shard 0
  std::uint32_t next = 0;        // where to look for the next that begins to leave
};

// A new keyring on its way to the other shards: shard/rekey.
struct KeyChange {
  std::uint64_t request_id = 0;  // of the command that waits; 0: none does
  std::uint64_t number = 0;      // counts keyrings
};

// Numbers of all shards, being added up for stats commands: shard/stats.
struct StatsGathering {
  struct Tokens {
    static constexpr std::uint32_t tokens_max = 64;
    std::array<std::uint64_t, tokens_max> all;
    std::uint32_t count = 0;
  };
  Stats sum;
  bool complete = false;  // `sum` is
  Tokens asked;           // who is answered with these numbers
  Tokens next;            // who has asked since they were asked for: the next gathering's
};

// Commands that shard 0 hands to other shards: shard/mail_in, shard/commands_in.
struct CommandFlow {
  // That a shard may be sent ahead of what it has done.
  static constexpr std::uint32_t ahead_max = 64;
  std::array<std::uint32_t, shards_max> sent{};  // shard 0, by shard
  std::uint32_t taken = 0;                       // by this shard
  std::uint32_t hosted_generation = 0;           // shard 0: counts members taken in
};

// What a shard asks the others for: node/requests.
enum class Purpose : std::uint8_t { image, stats, keys, leave, push_pull_peer, repair_peer, count };
struct Request {
  using Ask = void (*)(ShardState& shard, ShardId shard_id, std::uint64_t number);
  Ask ask = nullptr;
  std::uint64_t number = 0;
  std::uint32_t missing = 0;  // shards that have not answered, as a bit mask
  Instant until{};            // then nobody waits for them any more
};

}  // namespace starling
