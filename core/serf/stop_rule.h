// Stop rules: when a member stops talking about an event, and what it says until then.
//
// A rule decides how fast an event is and what it costs, never who gets it: what a rule misses is
// found by the probes that run anyway. The sender chooses the rule, and it travels in the event, so
// all members follow the same one. `next_step` is asked at the beginning of each round of events,
// by members that run (core/rounds/event_gossip.h) and by the model of the laboratory alike.
//
// Whatever the rule, the share of members that gossip misses is e^(-m(1-p)), where m is how many
// messages about the event each member sends and p is the loss (Demers and others, 1987). What can
// be saved is the size of the messages, by sending ids, and the last ones, by repairing afterwards.
// `automatic` does both: whoever learns of an event tells its id to ln n + 3 others, once, which
// reaches everybody in 95 of 100 cases (Kermarrec, Massoulie and Ganesh, 2003).
//
// Pure functions on small values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling {

// Only append: the numbers are the protocol.
enum class StopKind : std::uint8_t {
  automatic = 0,  // told once, by id
  count = 1,      // memberlist's: sent 4 ceil(log10(n + 1)) times, with its gossip
  saturate = 2,   // others have told it again so often
  hops = 3,       // told once, the event itself, and not by those who are so many hops away
  decay = 4,      // told with a chance that falls with each round
  compare = 5,    // told by id; nobody has asked for some rounds
  digest = 6,     // checksums compared; all peers have had the same for some rounds
};
inline constexpr std::uint8_t stop_kinds = 7;

struct StopRule {
  StopKind kind = StopKind::automatic;
  // What ends it: times heard, hops, the chance in hundredths, rounds. 0: the default. Means
  // nothing for `automatic` and `count`.
  std::uint8_t limit = 0;
  std::uint8_t fanout = 0;  // members told in a round; 0: the default
  friend bool operator==(const StopRule&, const StopRule&) = default;
};

inline constexpr std::uint32_t stop_fanout_max = 32;
inline constexpr std::uint32_t stop_rounds_max = 64;
inline constexpr std::uint32_t stop_messages_max = 255;

// What has happened to one event at this member since it learned of it. Counts stop at 255.
struct GossipProgress {
  std::uint8_t rounds = 0;  // in which it was told or could have been
  std::uint8_t sent = 0;    // messages about it
  std::uint8_t heard = 0;   // times that others told us again, by event or id
  std::uint8_t idle = 0;    // rounds in a row without effect, as `compare` and `digest` count them
  std::uint8_t hop = 0;     // hops that it had behind it when it came; 0: we are its sender
};

enum class GossipAction : std::uint8_t { nothing, id, checksum, event };
struct Step {
  GossipAction say = GossipAction::nothing;
  std::uint8_t peers = 0;  // to so many members
  bool over = false;       // nothing more is ever said unasked
  friend bool operator==(const Step&, const Step&) = default;
};

// Whatever came from the network, within the bounds above.
StopRule clamped(StopRule rule);
// The rule with its defaults for a cluster of `members` filled in.
StopRule completed(StopRule rule, std::uint32_t members);
// ceil(ln n) + 3, and not more than there are others.
std::uint32_t event_fanout(std::uint32_t members);
// After so many rounds every rule has ended: the last member that talks is told nothing any more.
std::uint32_t stop_rounds(std::uint32_t fanout, std::uint32_t members);

// What to do in the round that begins. `draw`: uniform, for `decay`.
Step next_step(StopRule rule, const GossipProgress& progress, std::uint32_t members,
               std::uint32_t draw);

// "auto", "count", "saturate:3", "hops:7,10", "decay:0.9", "compare:3", "digest:3"; the numbers may
// be left out. Of all but `auto` and `count` the second is the fanout.
std::optional<StopRule> parse_stop_rule(std::string_view text);
std::string to_text(StopRule rule);
// For help and for errors: how each rule is written.
std::string_view stop_rule_forms();

}  // namespace starling
