#include "agent/host/kv_manager.h"

#include <utility>

namespace starling::agent {
namespace {

KvEntry entry_of(const kv::MapEntry& entry) {
  return {.key = std::string(entry.key),
          .value = std::string(entry.value),
          .writer = member::writer_text(entry.writer),
          .id = to_number(entry.timestamp),
          .ttl_ns = entry.deleted ? 0 : entry.lifetime.count()};
}

}  // namespace

KvManager::KvManager(node::Node& node, OnChange on_change, std::optional<kv::MapFile> file,
                     std::uint64_t seed)
    : node_(node),
      on_change_(std::move(on_change)),
      store_(node,
             {.on_change =
                  [this](const kv::MapEntry& entry) {
                    notify(KvChange::of(entry_of(entry), entry.deleted));
                  },
              .on_ready = [this] { notify({.live = true}); }},
             std::move(file), seed) {}

void KvManager::notify(const KvChange& change) {
  on_change_(change);
  changes_.notify(change);
}

std::expected<KvResponse, Error> KvManager::handle(const KvRequest& request) {
  const std::string& what = request.operation;
  KvResponse answer{.ready = store_.replica().ready()};
  if (what == "set" || what == "delete") {
    const bool deletes = what == "delete";
    const auto entry = store_.write({.key = request.key,
                                     .value = request.value,
                                     .deletes = deletes,
                                     .ttl = Duration(request.ttl_ns)});
    if (!entry) return std::unexpected(entry.error());
    answer.entries.push_back(entry_of(*entry));
    return answer;
  }
  if (!request.reads()) {
    return std::unexpected(Error{ErrorCode::invalid, "unknown operation '" + what + "'"});
  }
  if (const auto readable = prepare_read(request.stale); !readable)
    return std::unexpected(readable.error());
  if (what == "get") {
    const auto found = store_.replica().map().find(request.key);
    if (!found || found->deleted) return std::unexpected(kv::key_not_found(request.key));
    answer.entries.push_back(entry_of(*found));
  } else if (what == "version") {
    answer.entries.push_back({.key = request.key,
                              .value = {},
                              .writer = {},
                              .id = to_number(store_.replica().map().version(request.key))});
  } else if (what == "list") {
    answer.entries = list(request.key, {}, SIZE_MAX);
  } else {
    const kv::LwwMap::Sum sum = store_.replica().map().sum(request.key);
    answer.total = sum.total;
    answer.numbers = sum.numbers;
    answer.others = sum.others;
  }
  return answer;
}

std::expected<void, Error> KvManager::prepare_read(bool stale) {
  const auto readable = store_.prepare_read();
  return stale ? std::expected<void, Error>() : readable;
}

std::vector<KvEntry> KvManager::list(std::string_view prefix, std::string_view after,
                                     std::size_t count) const {
  std::vector<KvEntry> entries;
  const auto add = [&entries](const kv::MapEntry& entry) { entries.push_back(entry_of(entry)); };
  store_.replica().map().list(prefix, add, after, count);
  return entries;
}

void KvManager::collect(MetricSink& sink) const {
  for (const auto& [name, value] : store_.counters()) sink.detail(name, value);
  const kv::LwwMap& map = replica().map();
  const kv::KvReplica::Counters& counters = replica().counters();
  sink.add("starling_kv_ready", replica().ready(), "1 if the KV replica serves reads, else 0.");
  sink.add("starling_kv_keys", map.keys(), "Live keys in the KV store.");
  sink.add("starling_kv_keys_max", map.limits().keys_max, "The agent's kv_keys_max.");
  sink.add("starling_kv_bytes", map.bytes(),
           "Bytes of live KV keys, their values and writer names.");
  sink.add("starling_kv_bytes_max", map.limits().bytes_max, "The agent's kv_bytes_max.");
  sink.add("starling_kv_tombstones", map.tombstones(),
           "Deleted or expired keys that the KV store remembers.");
  sink.add("starling_kv_tombstones_evicted_total", map.tombstones_evicted(),
           "KV tombstones dropped early because there were too many.");
  sink.add("starling_kv_writes_refused_total", counters.writes_refused,
           "Client writes refused because the KV replica was full, busy or not ready.");
  sink.add("starling_kv_entries_refused_total", counters.entries_refused,
           "Entries from peers or the file refused because the KV store was full.");
  sink.add("starling_kv_timestamps_rejected_total", counters.timestamps_rejected,
           "Entries from peers or the file rejected because their timestamp was above the limit.");
  sink.add("starling_kv_timestamps_lowered_total", counters.timestamps_lowered,
           "Entries whose timestamps were lowered because a clock had been ahead.");
  sink.add("starling_kv_broadcasts_failed_total", counters.broadcasts_failed,
           "Batches of KV writes that the engine rejected and that are left to anti-entropy.");
  sink.add("starling_kv_messages_malformed_total", counters.messages_malformed,
           "KV messages from peers that could not be decoded.");
  sink.add("starling_kv_file_errors_total", file_errors(),
           "Failed attempts to write or rename the KV file.");
}

}  // namespace starling::agent
