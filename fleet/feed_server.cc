#include "fleet/feed_server.h"

#include <algorithm>

#include "member/base/go_text.h"
#include "wire/msgpack.h"

namespace starling::fleet {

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

FeedServer::FeedServer(member::Context& context, member::MembersMirror& rows)
    : context_(context),
      rows_(rows),
      continue_(context, [this] { continue_snapshots(); }),
      changes_(rows.changes().add([this](const auto& change) { on_change(change); })) {}

void FeedServer::accept(std::shared_ptr<Channel> channel) {
  const auto client = clients_.insert(clients_.end(), Client{.channel = std::move(channel)});
  client->channel->on_closed = [this, client] { clients_.erase(client); };
  client->channel->on_message = [this, client](Bytes message) {
    if (!read_request(*client, message)) clients_.erase(client);
  };
  client->channel->on_frame = [this, client] {
    if (client->stage == Client::Stage::snapshot) continue_.after({});
  };
}

bool FeedServer::read_request(Client& client, Bytes message) {
  if (client.stage != Client::Stage::request) return false;
  Reader in(message);
  read_field(in, client.keys);
  client.stage = Client::Stage::snapshot;
  return in.ok() && client.keys.size() <= subscriptions_max;
}

void FeedServer::send_row(Client& client, std::uint32_t index, const member::MemberView& row) {
  if (client.keys.empty()) return client.channel->send(encode_row(row));
  if (std::ranges::any_of(
          client.keys, [&](const std::string& key) { return has_subscribed_tag(row.tags, key); })) {
    client.matched.insert(index);
    client.channel->send(encode_row(row));
  } else if (client.matched.erase(index) > 0) {
    client.channel->send(encode_row({.name = row.name}));
  }
}

void FeedServer::continue_snapshots() {
  // Two windows of the connection, and a few milliseconds of the control thread.
  constexpr std::size_t queued_bytes_max = 160u << 10;
  std::size_t rows_left = 8192;
  for (Client& client : clients_) {
    while (client.stage == Client::Stage::snapshot &&
           client.channel->unsent_bytes() < queued_bytes_max) {
      if (rows_left-- == 0) return continue_.after({});
      const std::uint32_t index = client.walk.row();
      if (rows_.visit_more(client.walk, 1, [&](const auto& row) { send_row(client, index, row); }))
        continue;
      client.channel->send(std::string(1, static_cast<char>(RowKind::end_of_snapshot)));
      client.stage = Client::Stage::changes;
    }
  }
}

void FeedServer::on_change(const member::MembersMirror::Change& change) {
  if (clients_.empty()) return;
  const auto row =
      rows_.find(change.event.name).value_or(member::MemberView{.name = change.event.name});
  for (Client& client : clients_) {
    if (client.stage != Client::Stage::request) send_row(client, change.row, row);
  }
  const std::size_t slow = clients_.remove_if(
      [](const Client& client) { return client.channel->unsent_bytes() > backlog_bytes_max; });
  if (slow > 0)
    context_.log.refused("limit:feed_backlog")
        .warn("fleet: Disconnected slow feed clients, which will reload: count={}", slow);
}

}  // namespace starling::fleet
