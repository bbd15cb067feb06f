// Membership: the changes to the member table. This is the only header that other directories use;
// see state/component.h.
//
// It applies memberlist's alive, suspect and dead messages (alive.h, suspect.cc, dead.cc) and
// Serf's intents (status.h), and fetches updates that were announced by id (member_fetch.h). It
// adds hosted members (hosting.h), makes them leave (leave.h), and removes the rows of members that
// are gone (reap.cc, remove.h). The table is part of ShardState, because every protocol reads it.
#pragma once

#include "core/api/commands.h"
#include "core/serf/want_list.h"
#include "core/state/broadcast.h"
#include "core/state/component.h"
#include "wire/extension.h"
#include "wire/messages.h"
#include "wire/serf_messages.h"

namespace starling {

struct CoordinateState;
struct MembershipState;

ComponentNeeds membership_needs(const EngineOptions& options);
Component<MembershipState> make_membership(const ComponentSetup& setup,
                                           CoordinateState& coordinates);
void on_shard_message(MembershipState& membership, Instant now, ShardId from, Bytes record);
void on_timer(MembershipState& membership, Instant now, TimerId id);

// ---- alive.cc -----------------------------------------------------------------------------------

struct AliveOrigin {
  Hosted* bootstrap = nullptr;  // set if a hosted member created the message itself
  // Set for datagrams only. The sender's address is checked against the allow list.
  const Endpoint* sender = nullptr;
  Ticket ticket = 0;       // with `bootstrap` only: the command that waits for the broadcast, or 0
  bool quiet = false;      // do not gossip the message
  bool canonical = false;  // the message has exactly the known fields, in Go's layout
  Bytes message;           // datagrams only: the raw message, starting with its type byte
  KnownAlives::Sum sum{};  // checksum of `message`, if already computed
  NameHash subject{};      // hash of the name, if already computed
};
// Applies an alive message about a member that this shard owns.
void apply_alive(MembershipState& membership, Instant now, const Alive& alive,
                 const AliveOrigin& origin);
// Returns the result of MemberlistOptions::admit. Counts and traces a refusal.
bool admit_member(ShardState& shard, Instant now, const Applicant& applicant);

// ---- suspect.cc ---------------------------------------------------------------------------------

// Applies a suspect message about a member that this shard owns.
void apply_suspect(ShardState& shard, Instant now, const Suspect& suspect);
// Starts the suspicion of a member that has none.
void start_suspicion(ShardState& shard, Instant now, Slot slot, NameHash accuser);
// Forgets the suspicion of a member. Does nothing if none is running.
void end_suspicion(ShardState& shard, Instant now, Slot slot);

// ---- dead.cc ------------------------------------------------------------------------------------

// `ticket` identifies the waiter for the broadcast of a hosted member's leave, or is 0.
void apply_dead(MembershipState& membership, Instant now, const Dead& dead, Ticket ticket);
// Broadcasts a peer's dead message without applying it. Returns false if it is invalid.
bool forward_dead(ShardState& shard, Instant now, Slot slot, const Dead& dead);
// Applies a dead message after forward_dead().
void apply_forwarded_death(MembershipState& membership, Instant now, const Dead& dead);
// Marks a member as dead on this node only, without a broadcast. Such an "unconfirmed death" is
// used when no majority has confirmed the failure.
void apply_unconfirmed_death(MembershipState& membership, Instant now, const Dead& dead);

// ---- status.cc ----------------------------------------------------------------------------------

// Returns false for a starling member, whose own dead message announces its leave, because its
// intent may be late or have an outdated time. A Serf member keeps Serf's rule.
bool needs_leave_intent(const ShardState& shard, Slot slot);
// Both return true if the intent is new and should be rebroadcast. Push/pull ignores the result.
// See SerfMembers::LeaveOptions for `wins_tie`.
bool apply_leave_intent(MembershipState& membership, Instant now, const LeaveIntent& intent,
                        bool wins_tie = false);
bool apply_join_intent(MembershipState& membership, Instant now, const JoinIntent& intent);
// Creates a join intent for a hosted member, applies it locally and queues it for gossip.
void announce_join(MembershipState& membership, Instant now, Hosted& member);
// Announces a join for every hosted member. If there are more than 256, announces only
// HostedMembers::representative(), because the alive messages of the others are sufficient.
void announce_joins(MembershipState& membership, Instant now);

// ---- hosting.cc ---------------------------------------------------------------------------------

enum class HostError : std::uint8_t {
  none,
  already_hosted,
  limit_reached,  // hosted_max is reached, or the name slab is full
  table_full,     // the member table has no free row
  name_taken,     // a live member at another address has this name
};
std::string_view to_text(HostError error);
// Starts hosting `member`, which must pass validate(), and queues its alive message. A shard that
// does not own the member only records its name.
HostError host(MembershipState& membership, Instant now, const HostedView& member);
// Handlers for the commands about hosted members. Each reports its completion with `request_id`.
void announce_members(MembershipState& membership, Instant now, std::uint64_t request_id);
void set_meta(MembershipState& membership, Instant now, std::uint64_t request_id,
              const commands::SetMeta& command);
void host_member(MembershipState& membership, Instant now, std::uint64_t request_id,
                 const commands::Host& command);
void unhost_member(MembershipState& membership, Instant now, std::uint64_t request_id,
                   const commands::Unhost& command);
void abandon_member(MembershipState& membership, Instant now, std::uint64_t request_id,
                    const commands::Abandon& command);
void declare_failed(MembershipState& membership, Instant now, std::uint64_t request_id,
                    const commands::Fail& command);

// ---- leave.cc -----------------------------------------------------------------------------------

// Starts the leave of all hosted members. Completes `request_id` when the last one has left.
void leave_all(MembershipState& membership, Instant now, std::uint64_t request_id);
// Ends the waits for broadcasts that were sent, replaced or dropped.
void finish_broadcasts(MembershipState& membership, Instant now);
// Executes commands::ForceLeave. Completes `request_id` when the intent has been sent.
void force_leave(MembershipState& membership, Instant now, std::uint64_t request_id,
                 const commands::ForceLeave& command);

// ---- member_fetch.cc ----------------------------------------------------------------------------

// Handles an IHAVE. `announcer` holds the sender's endpoint and the cookie that it issued.
void apply_member_ihave(MembershipState& membership, Instant now,
                        const WantList::Announcer& announcer, const MemberIHave& message);
// Handles an IWANT. `requester` holds the sender's endpoint and the cookie that it echoed.
void serve_member_iwant(ShardState& shard, const WantList::Announcer& requester,
                        const MemberIWant& message);

// ---- reap.cc ------------------------------------------------------------------------------------

// Starts a sweep that removes long-dead and left nodes from the node list. Called at the end of a
// probe round. A list of up to a few thousand nodes is swept at once; a longer sweep continues on
// each probe tick.
void reap_nodes(MembershipState& membership, Instant now);
// Continues the sweep on a probe tick. If the table is nearly full, starts a sweep without waiting
// for the end of the probe round, which takes days in a cluster of a million.
void reap_more_nodes(MembershipState& membership, Instant now);
// Continues the part of the sweep that one of these two functions has begun.
void sweep_nodes(MembershipState& membership, Instant now);
// Runs Serf's reaper and rearms the timer.
void reap_tick(MembershipState& membership, Instant now);
// Arms the timer of Serf's reaper. Call once.
void start_reaper(MembershipState& membership, Instant now);

// ---- remove.cc ----------------------------------------------------------------------------------

// Frees a row if neither layer knows the member and no report is pending.
void release_row(MembershipState& membership, Slot slot);

}  // namespace starling
