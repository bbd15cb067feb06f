#include "node/fleet/leave_notices.h"

namespace starling::fleet {

namespace {

// From a notice until the member's cell has the leave.
constexpr Duration leave_spread_time = std::chrono::seconds(2);
// The members of a cell, and the subscribers of a directory.
constexpr std::size_t inquiries_max = 1024, inquirers_max = 4096;

}  // namespace

LeaveAnnouncement::LeaveAnnouncement(Channels& channels, const std::string& name,
                                     const Endpoint& own, std::span<const Endpoint> directories)
    : deadline_(channels.context().host.now() + delay_max), pending_(directories.size()) {
  for (const Endpoint& directory : directories) {
    calls_.emplace_back(channels,
                        Call::Options{.kind = ChannelKind::leave_notice,
                                      .servers = {directory},
                                      .request = encode_fields(std::pair(name, own)),
                                      .on_end = [this](std::string_view) { --pending_; }});
  }
}

LeaveNotices::LeaveNotices(Channels& channels, member::MembersMirror& rows)
    : host_(channels.context().host),
      rows_(rows),
      server_(channels,
              {.kind = ChannelKind::leave_notice,
               .handler = [this](Bytes request, const auto& reply) { serve(request, *reply); }}),
      expire_(channels.context(), [this] { expire(); }),
      joins_(rows.changes().add([this](const auto& change) {
        if (change.event.change == MemberEventKind::join) received_at_.erase(change.event.endpoint);
      })) {
  expire();
}

bool LeaveNotices::has(const Endpoint& process) const {
  return received_at_.contains(process);
}

bool LeaveNotices::on_alive(const Endpoint& process) {
  if (!has(process) || host_.now() < received_at_.at(process) + leave_spread_time) return false;
  received_at_.erase(process);
  return true;
}

void LeaveNotices::serve(Bytes request, Reply& reply) {
  const auto notice = read_message<std::pair<std::string, Endpoint>>(request);
  const auto row = notice ? rows_.find(notice->first) : std::nullopt;
  if (!row || row->endpoint != notice->second) return reply.finish("unknown member");
  received_at_[row->endpoint] = host_.now();
  reply.finish();
}

void LeaveNotices::expire() {
  std::erase_if(received_at_,
                [now = host_.now()](const auto& entry) { return now >= entry.second + lifetime; });
  expire_.after(lifetime);
}

LeaveWitnesses::LeaveWitnesses(Channels& channels, const member::MembersMirror& cell)
    : channels_(channels),
      server_(
          channels,
          {.kind = ChannelKind::leave_witness, .handler = [&cell](Bytes name, const auto& reply) {
             const auto row = cell.find(as_text(name));
             reply->finish(row && row->status == MemberStatus::left ? "" : "no leave is known");
           }}) {}

void LeaveWitnesses::ask(std::string_view name, std::vector<Endpoint> peers,
                         std::function<void(bool left)> done) {
  if (peers.empty()) return done(false);
  const std::string key(name);
  if (open_.contains(key) ? open_.at(key).waiting.size() >= inquirers_max
                          : open_.size() >= inquiries_max) {
    channels_.context().log.refused("limit:fleet_calls").warn("fleet: Too many calls");
    return done(false);
  }
  Inquiry& inquiry = open_[key];
  inquiry.waiting.push_back(std::move(done));
  if (inquiry.call) return;
  peers.resize(std::min(peers.size(), asked_max));
  const auto end = [this, key](std::string_view error) {
    const auto ended = open_.extract(key);
    for (const auto& waiter : ended.mapped().waiting) waiter(error.empty());
  };
  inquiry.call.emplace(channels_, Call::Options{.kind = ChannelKind::leave_witness,
                                                .servers = std::move(peers),
                                                .request = key,
                                                .failover = true,
                                                .accept_timeout = std::chrono::seconds(1),
                                                .response_timeout = std::chrono::seconds(1),
                                                .on_end = end});
}

}  // namespace starling::fleet
