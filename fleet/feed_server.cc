#include "fleet/feed_server.h"

#include <algorithm>

#include "wire/stamp.h"

namespace starling::fleet {

std::string FeedServer::request(const std::vector<std::string>& keys) {
  std::string message(1, '\0');
  for (const std::string& key : keys) append_text(message, key);
  return message;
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
  if (client.stage != Client::Stage::request || message.size() > request_bytes_max) return false;
  Reader in(message.subspan(1));
  while (in.ok() && in.left() > 0)
    client.keys.emplace_back(as_text(read_sized(in, request_bytes_max)));
  client.stage = Client::Stage::snapshot;
  return in.ok();
}

void FeedServer::send_row(Client& client, std::uint32_t index, const member::MemberView& row) {
  if (client.keys.empty()) return client.channel->send(encode_row(row));
  if (std::ranges::any_of(client.keys, [&](const std::string& key) {
        return find_tag(row.tags, key).has_value();
      })) {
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
    context_.log.refused("slow feed")
        .warn("fleet: Disconnected slow feed clients, which will reload: count={}", slow);
}

}  // namespace starling::fleet
