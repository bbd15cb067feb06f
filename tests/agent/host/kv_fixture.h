// A KvManager on a real engine without peers.
#pragma once

#include "agent/host/kv_manager.h"
#include "tests/agent/node_fixture.h"

namespace starling::agent {

struct KvFixture : NodeFixture {
  std::vector<std::string> changes;
  std::optional<KvManager> map;

  explicit KvFixture(const Change& change = {}) : NodeFixture("a", change) { start(); }
  void save() {
    node.close();
    storage.finish(std::chrono::minutes(1));
  }
  void start(std::optional<kv::MapFile> file = {}) {
    const auto on_change = [this](const KvChange& change) {
      changes.push_back(change.live
                            ? "live"
                            : change.key + "=" + change.value + (change.deleted ? " deleted" : ""));
    };
    map.emplace(node, on_change, std::move(file), 0);
  }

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
    write_fields(kv::KvMessage{kv::MapState{{.history = history}}}, out);
    engine->member().direct().take(
        {.at = engine->transport().bound(), .proven = true, .content = out.written()});
  }
};

}  // namespace starling::agent
