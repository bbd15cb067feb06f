#include "agent/discovery/remote/member_lookup.h"

#include <re2/re2.h>

#include "agent/api/member_filter.h"
#include "agent/api/rpc/messages.h"
#include "agent/base/event_loop.h"
#include "agent/config/service_tag.h"

namespace starling::agent {
namespace {

using MemberLookup = std::tuple<std::string, std::string, Tags>;  // name, status and tag filters

class MemberListBody final : public ChunkSource {
 public:
  MemberListBody(MembersMirror& members, MemberFilter filter)
      : filter_(std::move(filter)), listing_(members.list()) {}

  Then read(std::string& out) override {
    if (listing_.lost()) {
      out = "the member list changed too much while it was sent";
      return Then::failed;
    }
    if (selecting_) {
      selecting_ = select();
      if (selecting_) return Then::more;
      append_members_header(out, listing_.size());
    }
    while (listing_.left() > 0 && out.size() < 32U << 10) append(out, listing_.next());
    return listing_.left() > 0 ? Then::more : Then::end;
  }

 private:
  bool select() {
    filter_.clear_cache();
    const auto matches = [this](const MemberView& member) { return filter_.matches(member); };
    const Instant until = EventLoop::now() + std::chrono::microseconds(500);
    return listing_.select(matches, [&] { return EventLoop::now() >= until; });
  }

  MemberFilter filter_;
  MembersMirror::Listing listing_;
  bool selecting_ = true;
};

// Recognizes literal values, and the filters of `starling render` and `starling services`.
bool is_subscribed(const Directories& directories, std::string key, std::string expression) {
  if (key.starts_with(service_tag_prefix) && key.ends_with(".*")) key.resize(key.size() - 2);
  if (expression == ".+") return directories.stores(key);
  if (expression.starts_with("(?i)")) expression.erase(0, 4);
  return is_valid_service_name(expression) &&
         (directories.stores(key) || directories.stores(key + "=" + expression));
}

}  // namespace

std::unique_ptr<ChunkSource> look_up_members(Directories& directories,
                                             const MembersFilteredRequest& request) {
  // A directory that has restarted lacks the departed members that a subscriber still lists.
  std::string name = request.name;
  std::erase(name, '\\');
  if (request.status == departed_statuses && directories.view().remembers(name) &&
      re2::RE2::QuoteMeta(name) == request.name)
    return nullptr;
  for (const auto& [key, expression] : request.tags) {
    if (is_subscribed(directories, key, expression)) return nullptr;
  }
  return std::make_unique<RemoteBody>(
      directories, fleet::ChannelKind::member_lookup,
      encode_fields(MemberLookup{request.name, request.status, request.tags}));
}

fleet::CallServer::Options member_lookups(Context& context, Backend& backend) {
  const auto serve = [&context, &backend](Bytes message,
                                          const std::shared_ptr<fleet::Reply>& reply) {
    const auto request = read_message<MemberLookup>(message);
    if (!request) return reply->finish("invalid request");
    const auto& [name, status, tags] = *request;
    auto filter =
        MemberFilter::from({name, status, tags}, std::bind_front(&Backend::retains, &backend));
    if (!filter) return reply->finish("invalid filter");
    send_body(context, *reply,
              {.rest = std::make_unique<MemberListBody>(backend.members(), std::move(*filter))});
  };
  // A list of a million members takes 4 MB.
  return {.kind = fleet::ChannelKind::member_lookup, .calls_max = 16, .handler = serve};
}

}  // namespace starling::agent
