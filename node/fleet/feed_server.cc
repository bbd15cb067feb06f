#include "node/fleet/feed_server.h"

#include <algorithm>

#include "node/member/base/go_text.h"
#include "wire/msgpack.h"

namespace starling::fleet {

namespace {

constexpr std::size_t all_backlogs_bytes_max = 1u << 30;

// Returns the key and the text of an entry in FeedServer::subscriptions_.
std::pair<std::string, std::string> split_subscription(std::string_view subscription) {
  const std::string_view key = subscription.substr(0, subscription.find('='));
  return {std::string(key), member::to_lower(subscription.substr(key.size()))};
}

bool matches_any(const std::vector<std::string>& keys, const member::MemberView& row) {
  return keys.empty() || std::ranges::any_of(keys, std::bind_front(has_subscribed_tag, row.tags));
}

}  // namespace

bool has_subscribed_tag(std::string_view tags, std::string_view subscription) {
  if (const std::size_t equals = subscription.find('='); equals != std::string_view::npos) {
    const auto value = find_tag(tags, subscription.substr(0, equals));
    return value && member::to_lower(*value) == member::to_lower(subscription.substr(equals + 1));
  }
  Reader in(as_bytes(tags), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const std::string_view key = msgpack::read_text(in);
    if (key == subscription || (key.starts_with(subscription) && key[subscription.size()] == '.'))
      return true;
    msgpack::read_text(in);
  }
  return false;
}

FeedServer::FeedServer(member::Context& context, member::MembersMirror& rows, Export exported,
                       Missing missing)
    : context_(context),
      rows_(rows),
      exported_(std::move(exported)),
      missing_(std::move(missing)),
      continue_(context, [this] { continue_snapshots(); }),
      changes_(rows.changes().add([this](const auto& change) { send_row(change.event.name); })) {}

void FeedServer::accept(std::shared_ptr<Channel> channel, std::size_t clients_max) {
  if (clients_.size() >= clients_max)
    return context_.log.refused("limit:feed_clients").warn("fleet: Refused a feed client");
  const ClientId id = ++last_id_;
  channel->on_closed = [this, id] { remove(id); };
  channel->on_message = [this, id](Bytes message) {
    if (std::exchange(clients_.at(id).requested, true)) return look_up(id, message);
    if (!read_request(id, message)) remove(id);
  };
  channel->on_frame = [this, id] {
    if (loading_.contains(id)) continue_.after({});
  };
  clients_[id].channel = std::move(channel);
}

bool FeedServer::read_request(ClientId id, Bytes message) {
  auto keys = read_message<std::vector<std::string>>(message);
  if (!keys || keys->size() > subscriptions_max) return false;
  for (const std::string& subscription : *keys) {
    const auto [key, value] = split_subscription(subscription);
    subscriptions_[key].emplace(value, id);
  }
  if (keys->empty()) unfiltered_.insert(id);
  clients_.at(id).keys = std::move(*keys);
  loading_.insert(id);
  return true;
}

void FeedServer::look_up(ClientId id, Bytes message) {
  const auto request = read_message<MissingRow>(message);
  if (!request || !missing_) return remove(id);
  const std::string name(request->name);
  const auto row = rows_.find(name);
  if (!row && request->repeated) return;
  if (!row) {
    return missing_(*request, [this, id, name](RowKind kind) {
      if (!clients_.contains(id) || rows_.row_of(name)) return;
      send_change(id, kind == RowKind::row ? encode_row({.name = name}) : encode_name(kind, name));
    });
  }
  send_change(id, encode_fields(exported_(*row)));
  if (clients_.contains(id) && !matches_any(clients_.at(id).keys, *row))
    send_change(id, encode_row({.name = name}));
}

void FeedServer::remove(ClientId id) {
  for (const std::string& subscription : clients_.at(id).keys) {
    const auto [key, value] = split_subscription(subscription);
    subscriptions_[key].erase({value, id});
    if (subscriptions_[key].empty()) subscriptions_.erase(key);
  }
  loading_.erase(id);
  unfiltered_.erase(id);
  clients_.erase(id);
}

// Agrees with has_subscribed_tag(), but does not examine the clients that do not match.
std::vector<FeedServer::ClientId> FeedServer::subscribers_of(std::string_view tags) const {
  std::vector<ClientId> ids;
  if (subscriptions_.empty()) return ids;
  const auto add = [&](const auto& entries, const std::string& value) {
    for (auto at = entries.lower_bound({value, 0}); at != entries.end() && at->first == value; ++at)
      ids.push_back(at->second);
  };
  Reader in(as_bytes(tags), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const std::string_view key = msgpack::read_text(in);
    const std::string_view value = msgpack::read_text(in);
    for (std::size_t end = 0; end <= key.size(); ++end) {
      end = std::min(key.find('.', end), key.size());
      const auto found = subscriptions_.find(key.substr(0, end));
      if (found == subscriptions_.end()) continue;
      add(found->second, "");
      if (end == key.size()) add(found->second, std::string("=").append(member::to_lower(value)));
    }
  }
  std::ranges::sort(ids);
  ids.erase(std::ranges::unique(ids).begin(), ids.end());
  return ids;
}

void FeedServer::continue_snapshots() {
  // Enough until the next ack, and less than a millisecond of the control thread.
  constexpr std::size_t queued_bytes_max = 32u << 10;
  std::ptrdiff_t comparisons_left = 2048;
  for (auto next = loading_.begin(); next != loading_.end();) {
    const ClientId id = *next++;
    Client& client = clients_.at(id);
    const auto send = [&](const member::MemberView& row) {
      if (matches_any(client.keys, row)) client.channel->send(encode_fields(exported_(row)));
    };
    while (client.channel->unsent_bytes() < queued_bytes_max) {
      comparisons_left -= 1 + std::ssize(client.keys);
      if (comparisons_left < 0) return continue_.after({});
      if (rows_.visit_more(client.walk, 1, send)) continue;
      client.channel->send(std::string(1, static_cast<char>(RowKind::end_of_snapshot)));
      loading_.erase(id);
      break;
    }
  }
}

void FeedServer::send_row(std::string_view name) {
  if (clients_.empty()) return;
  const member::MemberView removal{.name = name};
  const member::MemberView row = rows_.find(removal.name).value_or(removal);
  std::vector<ClientId> ids = subscribers_of(row.tags);
  for (const ClientId id : std::exchange(earlier_subscribers_, {})) {
    if (std::ranges::binary_search(ids, id)) continue;
    // Its handlers see the update that has dropped the tag, as in a flat cluster.
    if (row.status != MemberStatus::none) send_change(id, encode_fields(exported_(row)));
    if (clients_.contains(id)) send_change(id, encode_row(removal));
  }
  ids.insert(ids.end(), unfiltered_.begin(), unfiltered_.end());
  if (ids.empty()) return;
  const std::string message = encode_fields(exported_(row));
  for (const ClientId id : ids) send_change(id, message);
}

void FeedServer::send_to_subscribers(const std::string& message) {
  for (auto next = clients_.begin(); next != clients_.end();) {
    const auto& [id, client] = *next++;
    if (!client.keys.empty()) send_change(id, message);
  }
}

void FeedServer::send_change(ClientId id, const std::string& message) {
  Client& client = clients_.at(id);
  client.channel->send(message);
  const std::size_t share = std::min(backlog_bytes_max, all_backlogs_bytes_max / clients_.size());
  if (client.channel->unsent_bytes() <= share) return;
  remove(id);
  context_.log.refused("limit:feed_backlog")
      .warn("fleet: Disconnected a slow feed client, which will reload");
}

}  // namespace starling::fleet
