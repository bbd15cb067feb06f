#include "core/shard/mail_in.h"

#include "core/api/commands.h"
#include "core/exchange/event_ids.h"
#include "core/exchange/event_repair.h"
#include "core/exchange/event_trace.h"
#include "core/exchange/gone.h"
#include "core/exchange/image_gather.h"
#include "core/exchange/merge.h"
#include "core/exchange/streams.h"
#include "core/exchange/sync.h"
#include "core/exchange/sync_lanes.h"
#include "core/members/alive.h"
#include "core/members/dead.h"
#include "core/members/status.h"
#include "core/members/suspect.h"
#include "core/node/coordinates.h"
#include "core/node/health.h"
#include "core/node/probes.h"
#include "core/node/requests.h"
#include "core/node/route.h"
#include "core/node/sync_cells.h"
#include "core/rounds/fallen.h"
#include "core/rounds/gossip.h"
#include "core/rounds/jury.h"
#include "core/rounds/probe.h"
#include "core/rounds/rumours.h"
#include "core/rounds/tethers.h"
#include "core/rounds/urgent.h"
#include "core/shard/commands_in.h"
#include "core/shard/hosting.h"
#include "core/shard/leave.h"
#include "core/shard/packets_in.h"
#include "core/shard/queries.h"
#include "core/shard/rekey.h"
#include "core/shard/stats.h"

namespace starling {

namespace {

// Records taken from each sender between two looks at the room for packets, and how often in a
// turn: a burst of packets makes no more than that.
constexpr std::size_t mails_at_once = 32;
constexpr int helpings_per_turn = 8;

void apply_merged(Node& node, Instant now, Bytes message) {
  const Bytes body = message.subspan(1);
  Scratch& scratch = node.decode_scratch;
  scratch.reset();
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::alive:
      if (const auto alive = decode_alive(body, scratch)) apply_alive(node, now, *alive, {});
      return;
    case MessageType::suspect:
      if (const auto suspect = decode_suspect(body, scratch)) apply_suspect(node, now, *suspect);
      return;
    case MessageType::dead:
      if (const auto dead = decode_dead(body, scratch)) apply_dead(node, now, *dead, 0);
      return;
    default:
      return;
  }
}

// The hosted member in this place; nullptr when that has been used again since.
Hosted* hosted_at(Node& node, HostedId id, std::uint32_t generation) {
  const std::uint32_t place = to_number(id);
  if (place >= node.hosted.end()) return nullptr;
  Hosted& member = node.hosted.at(place);
  return member.used && member.generation == generation ? &member : nullptr;
}

// One for each kind of mail.
struct MailIn {
  Node& node;
  Instant now;
  ShardId from;

  // ---- what the network said

  void operator()(const mails::Bundle& mail) {
    std::array<Parcel, bundle_messages_max> parcels;
    const std::size_t count = read_bundle(mail.parcels, parcels);
    apply_parcels(node, now, mail.from, std::span(parcels).first(count));
  }
  void operator()(const mails::Merged& mail) { apply_merged(node, now, mail.message); }
  void operator()(const mails::LeftListed& mail) {
    list_as_left(node, mail.merge, mail.name, hash_name(mail.name));
  }
  void operator()(const mails::StatusListed& mail) {
    apply_listed_status(node, now, mail.merge, {mail.name, hash_name(mail.name), mail.time});
  }

  // ---- sending through our members

  void operator()(const mails::Gossip& mail) { send_for_others(node, now, from, mail); }
  void operator()(const mails::FellAt& mail) { look_for_others_at(node, now, mail); }
  void operator()(const mails::Urgent& mail) { tell_followers_for(node, mail); }
  void operator()(const mails::Rumour& mail) { pass_rumour_on(node, from, mail); }
  void operator()(const mails::EventsOf& mail) { note_events_of(node, now, mail.peer, mail.sum); }
  void operator()(const mails::TracePeersWanted& mail) { name_trace_peers(node, from, mail); }
  void operator()(const mails::TracePeer& mail) { ask_trace_peer(node, now, mail); }
  void operator()(const mails::RelayWanted& mail) { relay_for(node, from, mail); }
  void operator()(const mails::RelaySent& mail) { relay_sent(node, mail); }
  void operator()(const mails::JurorsWanted& mail) { name_jurors(node, from, mail); }
  void operator()(const mails::Jurors& mail) { jurors_named(node, mail); }
  void operator()(const mails::AnswerRelays& mail) { relay_answer_for(node, mail); }
  void operator()(const mails::PeerWanted& mail) { name_peer(node, from, mail); }
  void operator()(const mails::Peer& mail) {
    const bool repair = mail.use == PeerUse::event_repair;
    const Purpose purpose = repair ? Purpose::repair_peer : Purpose::push_pull_peer;
    if (!take_answer(node, purpose, from, mail.request) || !mail.found) return;
    if (repair) return repair_events_from(node, now, mail.name, mail.at);
    if (node.sync) return compare_with(node, now, mail.name, mail.at);
    dial_push_pull(node, now, mail.at, {});
  }

  // ---- streams

  void operator()(const mails::Dial& mail) { dial_join(node, now, mail.at, {.join = true}); }
  void operator()(const mails::StreamPing& mail) {
    dial_ping(node, now, mail.to, {mail.probe, mail.until, mail.ping});
  }
  void operator()(const mails::StreamPingAcked& mail) { stream_ping_acked(node, mail.probe); }
  void operator()(const mails::TethersWanted& mail) { want_tethers(node, now, from, mail.wishes); }
  void operator()(const mails::TetherEnded& mail) { tether_ended(node, now, mail); }
  void operator()(const mails::ImageWanted& mail) { give_image(node, from, mail); }
  void operator()(const mails::Image& mail) {
    if (take_image(node, from, mail)) state_gathered(node, now);
  }

  // ---- coordinates and digests

  void operator()(const mails::Measured& mail) { apply_measurement(node, now, mail); }
  void operator()(const mails::OwnCoordinate& mail) { take_own_coordinate(node, mail); }
  void operator()(const mails::CoordinateUseless& mail) { forget_coordinate(node, mail.name); }
  void operator()(const mails::SyncPart& mail) { do_part(node, now, mail); }
  void operator()(const mails::SyncUnseen& mail) {
    if (node.sync) send_unseen(node, now, mail);
  }
  void operator()(const mails::SyncFailed& mail) {
    if (node.sync) ask_about_failed(node, now, mail.question, mail.peer);
  }
  void operator()(const mails::SyncWait& mail) {
    post(node, from, mails::SyncThrough{.number = mail.number});
  }
  void operator()(const mails::SyncThrough& mail) { take_through(node, now, from, mail.number); }
  void operator()(const mails::CellsWanted&) {
    if (node.sync && !node.wheel.armed(timer(FixedTimer::cells))) gather_cells(node, now);
  }

  // ---- what the owner of the engine wants

  void operator()(const mails::Command& mail) {
    ++node.commands.taken;
    apply_command(node, now, decode_command(mail.record));
  }
  // Its home decides whether the member may come; the others take note of its name.
  void operator()(const mails::Host& mail) {
    if (mail.home) ++node.commands.taken;
    const HostProblem problem = host_at(node, now, mail.id, {mail.name, mail.advertise, mail.meta});
    if (problem == HostProblem::none) {
      node.hosted.at(to_number(mail.id)).generation = mail.generation;
    } else {
      post_all(node, mails::Unhosted{.id = mail.id, .generation = mail.generation});
    }
    if (mail.home) answer_host(node, now, mail.token, problem);
  }
  void operator()(const mails::Unhosted& mail) {
    Hosted* const member = hosted_at(node, mail.id, mail.generation);
    if (member == nullptr) return;
    end_probe(node, *member);
    node.hosted.remove(*member);
  }
  void operator()(const mails::LeaveWanted& mail) {
    // Once begun it goes on by itself.
    if (!node.wheel.armed(timer(FixedTimer::leave_more))) leave_more(node, now);
    post(node, from, mails::LeaveBegun{.request = mail.request});
  }
  void operator()(const mails::LeaveBegun& mail) {
    take_answer(node, Purpose::leave, from, mail.request);
  }
  void operator()(const mails::Leaving& mail) {
    Hosted* const member = hosted_at(node, mail.id, mail.generation);
    if (member == nullptr) return;
    node.hosted.set_leave(*member, mail.stage);
    if (member->leave == LeaveStage::left) member_has_left(node, now);
  }
  void operator()(const mails::Announce&) { announce_own_joins(node, now); }
  void operator()(const mails::Health& mail) {
    Hosted& member = node.hosted.at(to_number(mail.id));
    if (member.used) change_health(node, now, member, mail.change);
  }
  void operator()(const mails::StatsWanted& mail) { send_stats(node, from, mail); }
  void operator()(const mails::StatsPart& mail) { add_stats(node, now, from, mail); }
  void operator()(const mails::Keys& mail) { take_keys(node, now, from, mail); }
  void operator()(const mails::KeysTaken& mail) { keys_taken(node, now, from, mail); }
};

// The lane of the hosted member that a command names, or the engine's first without a name.
ShardId home_of(Node& node, std::string_view name) {
  const Hosted* member = name.empty() ? node.hosted.speaker() : node.hosted.find(name);
  if (name.empty() && node.hosted.end() > 0 && node.hosted.at(0).used) member = &node.hosted.at(0);
  return member == nullptr ? node.id : node.home(*member);
}

// The lane that a command belongs to: this one, unless it is about a single member.
struct CommandOwner {
  Node& node;

  ShardId operator()(const commands::ForceLeave& command) { return owner(command.name); }
  ShardId operator()(const commands::Explain& command) { return owner(command.name); }
  ShardId operator()(const commands::SetMeta& command) { return home_of(node, command.name); }
  ShardId operator()(const commands::Unhost& command) { return home_of(node, command.name); }
  ShardId operator()(const commands::Abandon& command) { return home_of(node, command.name); }
  ShardId operator()(const commands::Fail& command) { return home_of(node, command.name); }
  ShardId operator()(const commands::Note& command) {
    if (!command.to.empty()) return owner(command.to);
    if (command.at.port != 0) return node.id;
    const auto dealt = node.view->deal(&LaneView::live_kin, node.rng, 1);
    const auto lane = std::ranges::find(dealt, std::uint8_t{1});
    return lane == dealt.end() ? node.id : ShardId{static_cast<std::uint8_t>(lane - dealt.begin())};
  }
  ShardId operator()(const auto&) { return node.id; }  // commands::Host asks its home itself

  ShardId owner(std::string_view name) const { return node.buckets.owner(hash_name(name)); }
};

}  // namespace

bool apply_mails(Node& node, Instant now, const Budget& budget) {
  if (node.alone()) return false;
  for (int helping = 0; helping < helpings_per_turn; ++helping) {
    // Records may send packets; what finds no room for them waits in its ring.
    if (node.out.packets_left() <= node.out.packets_reserved()) return true;
    const bool more = node.mail.drain(mails_at_once, [&](ShardId from, const Mail& mail) {
      std::visit(MailIn{node, now, from}, mail);
    });
    if (!more) return false;
    if (budget.spent()) break;
  }
  return true;
}

bool takes_commands(const Node& node) {
  if (node.report.behind()) return false;
  if (node.alone()) return true;
  if (!takes_stats(node) || !node.mail.takes_commands()) return false;
  for (std::uint32_t lane = 0; lane < node.lanes; ++lane) {
    const auto& done = node.view->lane(ShardId{static_cast<std::uint8_t>(lane)}).commands_done;
    const std::uint32_t ahead = node.commands.sent[lane] - done.load(std::memory_order_relaxed);
    if (ahead >= CommandFlow::ahead_max) return false;
  }
  return true;
}

void route_command(Node& node, Instant now, Bytes record) {
  const Command command = decode_command(record);
  const ShardId owner = node.alone() ? node.id : std::visit(CommandOwner{node}, command.what);
  if (owner == node.id) return apply_command(node, now, command);
  if (post(node, owner, mails::Command{.record = record})) {
    ++node.commands.sent[static_cast<std::size_t>(owner)];
    return;
  }
  node.report.done(now, command.token, CommandResult::no_capacity, 0,
                   "the lane of this member is too busy");
}

}  // namespace starling
