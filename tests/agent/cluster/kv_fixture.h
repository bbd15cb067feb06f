// A KvManager without an engine. Direct messages are dropped, and broadcasts are recorded.
#pragma once

#include "agent/cluster/kv_manager.h"

namespace starling::agent {

struct KvFixture : DirectSender {
  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  Config config;
  std::vector<std::string> changes, broadcasts;
  std::optional<KvManager> map;

  KvFixture() {
    config.node_name = "a";
    start();
  }
  void start(std::optional<kv::MapFile> file = {}) {
    const auto broadcast = [this](const commands::UserEvent& event, const auto&) {
      broadcasts.emplace_back(as_text(event.payload));
    };
    const auto on_change = [this](const KvChange& change) {
      changes.push_back(change.live
                            ? "live"
                            : change.key + "=" + change.value + (change.deleted ? " deleted" : ""));
    };
    map.emplace(KvManager::Parts{config, loop, log, *this, broadcast, on_change}, std::move(file));
  }
  void send(std::string_view, Bytes) override {}
  void send_to_random_peer(Bytes) override {}
  void reply(const ReplyTo&, Bytes) override {}

  // Executes a request and returns a short form of the response.
  std::string ask(const std::string& operation, const std::string& key,
                  const std::string& value = {}) {
    const auto answer = map->handle({.operation = operation, .key = key, .value = value});
    if (!answer) return answer.error().text;
    std::string text;
    for (const KvEntry& entry : answer->entries) text += entry.key + "=" + entry.value + " ";
    return operation == "sum" ? std::to_string(answer->total) : text;
  }
  // Delivers the checksum of a ready peer whose store is empty.
  void hear_from_peer(kv::HistoryId history = kv::HistoryId::none) {
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    kv::put_map_sums({.is_ready = true, .history = history, .parts = {}}, out);
    map->take({.proven = true}, out.written());
  }
};

}  // namespace starling::agent
