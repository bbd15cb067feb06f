#include "node/fleet/leave_notices.h"

namespace starling::fleet {

namespace {

// From a notice until the member's cell has the leave.
constexpr Duration leave_spread_time = std::chrono::seconds(2);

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

void LeaveNotices::on_alive(const Endpoint& process) {
  if (has(process) && host_.now() >= received_at_.at(process) + leave_spread_time)
    received_at_.erase(process);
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

}  // namespace starling::fleet
