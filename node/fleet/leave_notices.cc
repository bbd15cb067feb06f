#include "node/fleet/leave_notices.h"

namespace starling::fleet {

LeaveAnnouncement::LeaveAnnouncement(Channels& channels, const std::string& name,
                                     std::span<const Endpoint> directories)
    : pending_(directories.size()) {
  for (const Endpoint& directory : directories) {
    calls_.emplace_back(channels,
                        Call::Options{.kind = ChannelKind::leave_notice,
                                      .servers = {directory},
                                      .request = name,
                                      .accept_timeout = 2 * Call::attempt_interval,
                                      .response_timeout = 2 * Call::attempt_interval,
                                      .on_end = [this](std::string_view) { --pending_; }});
  }
}

LeaveNotices::LeaveNotices(Channels& channels, member::MembersMirror& rows)
    : rows_(rows),
      server_(channels,
              {.kind = ChannelKind::leave_notice,
               .calls_max = 4096,
               .handler = [this](Bytes name, const auto& reply) { serve(name, *reply); }}),
      expire_(channels.context(), [this] { expire(); }),
      joins_(rows.changes().add([this](const auto& change) {
        if (change.event.change != MemberEventKind::join) return;
        recent_.erase(change.event.endpoint);
        older_.erase(change.event.endpoint);
      })) {
  expire();
}

bool LeaveNotices::has(const Endpoint& process) const {
  return recent_.contains(process) || older_.contains(process);
}

void LeaveNotices::serve(Bytes name, Reply& reply) {
  if (const auto row = rows_.find(as_text(name))) recent_.insert(row->endpoint);
  reply.finish();
}

void LeaveNotices::expire() {
  older_ = std::exchange(recent_, {});
  expire_.after(lifetime);
}

}  // namespace starling::fleet
