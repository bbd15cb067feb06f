// Stop rules for rumor mongering (Demers et al. 1987): what a member sends about an event in each
// round, and when it stops. StopKind lists the five classic rules (saturation, TTL, anti-entropy,
// probabilistic decay and push-pull digests), the default, and memberlist's retransmit limit. See
// docs/concepts/gossip.md.
//
// A rule determines an event's latency and cost, but not which members receive it: the checksums in
// regular probes repair what gossip misses. The sender selects the rule, and the rule travels in
// the event, so all members follow the same one. Both the engine (core/event_gossip/rounds.h) and
// the lab model call next_step() at the start of each event round.
//
// Under any rule, gossip misses a fraction e^(-m(1-p)) of the members, where m is the number of
// messages that each member sends and p is the loss rate (Demers et al.). A rule can therefore save
// bandwidth only by sending ids instead of events, or by stopping early and leaving the missed
// members to anti-entropy. `automatic` does both. Each member announces the id once to ln n + 3
// peers, which reaches all members with 95% probability (Kermarrec, Massoulie, Ganesh 2003).
//
// Pure functions on small values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling {

// Append only: the numbers are on the wire.
enum class StopKind : std::uint8_t {
  // Default: the event goes into a sender log (core/events/sender_logs.h). An event that bypasses
  // the logs is gossiped: its sender sends the event, and others the id, for one round.
  automatic = 0,
  // Retransmit limit: sends the event 4 ceil(log10(n + 1)) times, with memberlist's gossip.
  count = 1,
  // Saturation: sends the event each round, until `limit` duplicates have been received.
  saturate = 2,
  // TTL (hop limit): sends the event for one round, unless it has traveled `limit` hops.
  hops = 3,
  // Probabilistic decay: sends the event with probability (limit / 100)^round, until that is
  // below 1%.
  decay = 4,
  // Anti-entropy: sends the id each round, until no peer has requested the event for `limit`
  // rounds.
  compare = 5,
  // Push-pull digests: sends a checksum of recent events each round, until all peers' checksums
  // have matched for `limit` rounds.
  digest = 6,
};
inline constexpr std::uint8_t stop_kinds = 7;

struct StopRule {
  StopKind kind = StopKind::automatic;
  // The rule's parameter: duplicates, hops, a probability in percent, or rounds. 0 selects the
  // default. Unused by `automatic` and `count`.
  std::uint8_t limit = 0;
  std::uint8_t fanout = 0;  // peers per round; 0 selects the default
  friend bool operator==(const StopRule&, const StopRule&) = default;
};

inline constexpr std::uint32_t stop_fanout_max = 32;
inline constexpr std::uint32_t stop_rounds_max = 64;
inline constexpr std::uint32_t stop_messages_max = 255;

// This member's gossip state for one event. Counts saturate at 255.
struct GossipProgress {
  std::uint8_t rounds = 0;      // rounds elapsed, including those that sent nothing
  std::uint8_t sent = 0;        // messages sent about the event
  std::uint8_t duplicates = 0;  // duplicates received, as the event or as its id
  std::uint8_t idle = 0;        // consecutive rounds without effect, for `compare` and `digest`
  std::uint8_t hop = 0;         // hops traveled before arrival; 0 at the event's sender
};

enum class GossipAction : std::uint8_t { nothing, id, checksum, event };
struct Step {
  GossipAction action = GossipAction::nothing;
  std::uint8_t peers = 0;  // number of peers to send to
  bool done = false;       // gossip has ended; the event is sent only on request
  friend bool operator==(const Step&, const Step&) = default;
};

// Limits an untrusted rule to the bounds above. An unknown kind becomes the default rule.
StopRule clamped(StopRule rule);
// Returns the clamped rule with the defaults for a cluster of `members` filled in.
StopRule completed(StopRule rule, std::uint32_t members);
// Returns ceil(ln n) + 3, but at most the number of other members.
std::uint32_t event_fanout(std::uint32_t members);
// Returns the maximum number of rounds for `saturate`, `compare` and `digest`, which stop on
// feedback from peers. That feedback may never come: for example, the last member that still
// gossips receives no more duplicates.
std::uint32_t stop_rounds(std::uint32_t fanout, std::uint32_t members);

// Returns the action for the round that is starting. `random` is uniform and is used by `decay`.
Step next_step(StopRule rule, const GossipProgress& progress, std::uint32_t members,
               std::uint32_t random);

// Parses "auto", "count", "saturate:3", "hops:7,10", "decay:0.9", "compare:3" or "digest:3". The
// numbers are optional, and the second one is the fan-out. `auto` and `count` take no numbers.
std::optional<StopRule> parse_stop_rule(std::string_view text);
std::string to_text(StopRule rule);
// Returns the syntax of all rules, for help texts and errors.
std::string_view stop_rule_syntax();

}  // namespace starling
