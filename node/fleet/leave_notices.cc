#include "node/fleet/leave_notices.h"

#include <algorithm>

#include "core/api/explanation.h"

namespace starling::fleet {

namespace {

// The members of a cell, and the subscribers of a directory.
constexpr std::size_t inquiries_max = 1024, inquirers_max = 4096;
// The pings share a table with the indirect pings that this member relays.
constexpr std::size_t open_pings_max = 32;

}  // namespace

LeaveAnnouncement::LeaveAnnouncement(Channels& channels, const std::string& name,
                                     const Endpoint& own, std::span<const Endpoint> directories)
    : deadline_(channels.context().host.now() + delay_max), pending_(directories.size()) {
  const auto end = [this](std::string_view error) {
    --pending_;
    is_acked_ |= error.empty();
  };
  for (const Endpoint& directory : directories) {
    calls_.emplace_back(channels, Call::Options{.kind = ChannelKind::leave_notice,
                                                .servers = {directory},
                                                .request = encode_fields(std::pair(name, own)),
                                                .on_end = end});
  }
}

LeaveNotices::LeaveNotices(Channels& channels, const member::Member& cell,
                           member::MembersMirror& rows, OnNotice on_notice)
    : channels_(channels),
      cell_(cell),
      host_(channels.context().host),
      rows_(rows),
      on_notice_(std::move(on_notice)),
      server_(channels,
              {.kind = ChannelKind::leave_notice,
               .handler = [this](Bytes request, const auto& reply) { serve(request, *reply); }}),
      expire_(channels.context(), [this] { expire(); }),
      joins_(rows.changes().add([this](const auto& change) {
        const auto found = notices_.find(change.event.endpoint);
        if (change.event.change != MemberEventKind::join || found == notices_.end()) return;
        // The join of a hosted member must not cancel the inquiry about its host.
        if (found->second.name == change.event.name || !found->second.inquiry)
          notices_.erase(found);
      })) {
  expire();
}

bool LeaveNotices::has(const Endpoint& process) const {
  return notices_.contains(process);
}

bool LeaveNotices::accept(const member::MemberView& row) {
  const auto found = notices_.find(row.endpoint);
  if (found == notices_.end() || found->second.name != row.name) return false;
  return found->second.accepted = true;
}

bool LeaveNotices::overrules(const member::MemberView& row, std::function<void()> on_return) {
  const auto found = notices_.find(row.endpoint);
  if (found == notices_.end() || found->second.name != row.name || !found->second.accepted)
    return false;
  Notice& notice = found->second;
  notice.inquiry = nullptr;
  notice.accepted = member::is_live_status(row.status);
  if (row.status != MemberStatus::alive) return notice.accepted;
  // A leave cannot be canceled, so only a new process accepts this call.
  const auto end = [&notice, on_return](std::string_view) {
    notice.inquiry = nullptr;
    on_return();
  };
  notice.inquiry = std::make_unique<Call>(channels_, Call::Options{.kind = ChannelKind::staying,
                                                                   .servers = {row.endpoint},
                                                                   .request = notice.name,
                                                                   .accept_timeout = inquiry_time,
                                                                   .response_timeout = inquiry_time,
                                                                   .on_end = end});
  return true;
}

void LeaveNotices::serve(Bytes request, Reply& reply) {
  const auto notice = read_message<std::pair<std::string, Endpoint>>(request);
  const auto row = notice ? rows_.find(notice->first) : std::nullopt;
  if (!row || row->endpoint != notice->second) return reply.finish("unknown member");
  Notice& kept = notices_[row->endpoint];
  kept = {notice->first, host_.now(), kept.accepted && kept.name == notice->first && !kept.inquiry};
  reply.finish(cell_.stays() ? "" : "leaving");
  on_notice_(notice->first);
}

void LeaveNotices::expire() {
  std::erase_if(notices_, [now = host_.now()](const auto& entry) {
    return !entry.second.inquiry && now >= entry.second.received_at + lifetime;
  });
  expire_.after(lifetime);
}

LeaveWitnesses::LeaveWitnesses(Channels& channels, member::Member& cell)
    : channels_(channels),
      cell_(cell),
      server_(channels, {.kind = ChannelKind::leave_witness,
                         .handler = std::bind_front(&LeaveWitnesses::serve_leave, this)}),
      staying_server_(channels, {.kind = ChannelKind::staying,
                                 .available = [&cell] { return cell.stays(); },
                                 .handler = std::bind_front(&LeaveWitnesses::serve_staying, this)}),
      send_pings_(channels.context(), [this] { send_pings(); }),
      rows_(cell.mirror().changes().add([this](const auto& change) {
        if (change.event.change == MemberEventKind::reap) on_reap(change.event);
      })) {}

// A silent member gets no response, because the bridge's feed will report its failure.
void LeaveWitnesses::serve_staying(Bytes name, const std::shared_ptr<Reply>& reply) {
  if (as_text(name) == cell_.name()) return reply->finish();
  if (!cell_.mirror().find(as_text(name))) return;
  const auto [entry, added] = awaited_.try_emplace(std::string(as_text(name)));
  std::erase_if(entry->second, std::mem_fn(&std::weak_ptr<Reply>::expired));
  entry->second.push_back(reply);
  if (added) unpinged_.push_back(entry->first);
  send_pings_.after({});
}

void LeaveWitnesses::send_pings() {
  for (std::size_t queued = unpinged_.size();
       queued > 0 && awaited_.size() - unpinged_.size() < open_pings_max; --queued) {
    const std::string name = std::move(unpinged_.front());
    unpinged_.pop_front();
    const auto row = cell_.mirror().find(name);
    if (!row || std::ranges::all_of(awaited_.at(name), &std::weak_ptr<Reply>::expired)) {
      awaited_.erase(name);
    } else if (member::is_live_status(row->status)) {
      ping(name, row->endpoint, true);
    } else {
      on_ping(name, false);  // a ping would tell a restarted member that the cell lists it
    }
  }
}

// Like a probe, it falls back to a stream, because UDP may be blocked. Joins need the streams, so
// only one is open. The members take turns, and each gets as long as in a probe.
void LeaveWitnesses::ping(const std::string& name, const Endpoint& at, bool datagram) {
  if (!datagram) stream_open_ = true;
  const Duration timeout = cell_.engine().options().swim.probe_interval;
  cell_.commands().send(commands::PingMember{at, name, timeout, datagram},
                        [=, this](const events::Done& done) {
                          const bool acked = done.result == CommandResult::ok;
                          if (datagram && !acked && !stream_open_) return ping(name, at, false);
                          if (!datagram) stream_open_ = false;
                          on_ping(name, acked);
                        });
}

void LeaveWitnesses::on_ping(const std::string& name, bool acked) {
  send_pings_.after(acked ? Duration::zero() : Call::attempt_interval);
  if (!acked) return unpinged_.push_back(name);
  const auto ended = awaited_.extract(name);
  for (const auto& reply : ended.mapped()) {
    if (const auto open = reply.lock()) open->finish();
  }
}

// A member that has started since the leave has no row, but its join has brought the leave intent.
// That may be the only evidence, because Serf members take no calls.
void LeaveWitnesses::serve_leave(Bytes name, const std::shared_ptr<Reply>& reply) {
  constexpr std::string_view unknown = "no leave is known";
  if (const auto row = cell_.mirror().find(as_text(name)))
    return reply->finish(row->status == MemberStatus::left ? "" : unknown);
  if (std::ranges::count(reaped_, hash_name(as_text(name))) > 0) {
    reply->send({});
    return reply->finish();
  }
  if (has_moved_) return reply->finish(unknown);
  const auto respond = [=, call = std::weak_ptr(reply)](const events::Done& done) {
    const std::optional<Explanation> known = decode_explanation(done.payload);
    const bool left = known && known->has_intent && known->intent == IntentKind::leave;
    if (const auto open = call.lock()) open->finish(left ? "" : unknown);
  };
  cell_.commands().send(commands::Explain{.name = as_text(name)}, respond);
}

void LeaveWitnesses::on_reap(const events::Member& row) {
  const NameHash name = hash_name(row.name);
  std::erase(reaped_, name);
  // A member that moves reaps all rows; see Cell::move_to().
  if (row.status != MemberStatus::left || is_former_peer(row)) return;
  if (reaped_.size() == reaped_max) reaped_.erase(reaped_.begin());
  reaped_.push_back(name);
}

void LeaveWitnesses::ask(std::string_view name, std::vector<Endpoint> peers,
                         std::function<void(Testimony)> done) {
  using enum Testimony;
  if (peers.empty()) return done(none);
  const std::string key(name);
  if (open_.contains(key) ? open_.at(key).waiting.size() >= inquirers_max
                          : open_.size() >= inquiries_max) {
    channels_.context().log.refused("limit:fleet_calls").warn("fleet: Too many calls");
    return done(none);
  }
  Inquiry& inquiry = open_[key];
  inquiry.waiting.push_back(std::move(done));
  if (inquiry.call) return;
  peers.resize(std::min(peers.size(), asked_max));
  const auto end = [this, key](std::string_view error) {
    const auto ended = open_.extract(key);
    const Testimony result = !error.empty() ? none : ended.mapped().reaped ? reaped : left;
    for (const auto& waiter : ended.mapped().waiting) waiter(result);
  };
  const auto on_reaped = [&inquiry](Bytes) { inquiry.reaped = true; };
  inquiry.call.emplace(channels_, Call::Options{.kind = ChannelKind::leave_witness,
                                                .servers = std::move(peers),
                                                .request = key,
                                                .failover = true,
                                                .accept_timeout = std::chrono::seconds(1),
                                                .response_timeout = std::chrono::seconds(1),
                                                .on_response = on_reaped,
                                                .on_end = end});
}

}  // namespace starling::fleet
