#include "agent/host/kv_manager.h"

#include <cstdio>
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

kv::KvReplica::Options replica_options(const KvManager::Parts& parts) {
  const Config& config = parts.config;
  return {.name = config.node_name,
          .limits = {.keys_max = static_cast<std::size_t>(config.kv_keys_max),
                     .bytes_max = static_cast<std::size_t>(config.kv_bytes_max),
                     .tombstone_lifetime = config.kv_tombstone_timeout},
          .expects_join = parts.rejoins || !config.start_join.empty() ||
                          !config.retry_join.empty() || !config.discover.empty(),
          .seed = parts.seed};
}

}  // namespace

KvManager::KvManager(Parts parts, std::optional<kv::MapFile> file)
    : parts_(std::move(parts)),
      path_(parts_.config.kv_file),
      service_(parts_.member, replica_options(parts_),
               {.on_change =
                    [this](const kv::MapEntry& entry) {
                      notify(KvChange::of(entry_of(entry), entry.deleted));
                    },
                .on_ready = [this] { notify({.live = true}); },
                .on_file_discarded = [this] { on_file_discarded(); }},
               std::move(file)),
      saver_(path_) {
  if (!path_.empty()) save_timer_ = parts_.loop.after(save_interval, [this] { save(); });
}

// ---- clients ------------------------------------------------------------------------------------

void KvManager::notify(const KvChange& change) {
  parts_.on_change(change);
  changes_.notify(change);
}

std::expected<KvResponse, Error> KvManager::handle(const KvRequest& request) {
  const std::string& what = request.operation;
  KvResponse answer{.ready = service_.replica().ready()};
  if (what == "set" || what == "delete") {
    const bool deletes = what == "delete";
    const auto entry = service_.write({.key = request.key,
                                       .value = request.value,
                                       .deletes = deletes,
                                       .ttl = Duration(request.ttl_ns)});
    if (!entry) return std::unexpected(entry.error());
    answer.entries.push_back(entry_of(*entry));
    return answer;
  }
  if (what != "get" && what != "list" && what != "sum") {
    return std::unexpected(Error{ErrorCode::invalid, "unknown operation '" + what + "'"});
  }
  if (const auto readable = prepare_read(request.stale); !readable)
    return std::unexpected(readable.error());
  if (what == "get") {
    const auto found = service_.replica().map().find(request.key);
    if (!found || found->deleted) return std::unexpected(kv::key_not_found(request.key));
    answer.entries.push_back(entry_of(*found));
  } else if (what == "list") {
    answer.entries = list(request.key, {}, SIZE_MAX);
  } else {
    const kv::LwwMap::Sum sum = service_.replica().map().sum(request.key);
    answer.total = sum.total;
    answer.numbers = sum.numbers;
    answer.others = sum.others;
  }
  return answer;
}

std::expected<void, Error> KvManager::prepare_read(bool stale) {
  const auto readable = service_.prepare_read();
  return stale ? std::expected<void, Error>() : readable;
}

std::vector<KvEntry> KvManager::list(std::string_view prefix, std::string_view after,
                                     std::size_t count) const {
  std::vector<KvEntry> entries;
  const auto add = [&entries](const kv::MapEntry& entry) { entries.push_back(entry_of(entry)); };
  service_.replica().map().list(prefix, add, after, count);
  return entries;
}

void KvManager::add_stats(Tags& numbers) const {
  const kv::KvReplica::Counters& counters = service_.replica().counters();
  numbers["kv_ready"] = service_.replica().ready() ? "true" : "false";
  numbers["kv_keys"] = std::to_string(service_.replica().map().keys());
  numbers["kv_keys_deleted"] = std::to_string(service_.replica().map().tombstones());
  numbers["kv_bytes"] = std::to_string(service_.replica().map().bytes());
  numbers["kv_entries_in"] = std::to_string(counters.entries_in);
  numbers["kv_timestamps_rejected"] = std::to_string(counters.timestamps_rejected);
  numbers["kv_entries_refused"] = std::to_string(counters.entries_refused);
  numbers["kv_messages_sent"] = std::to_string(counters.direct_messages_sent);
}

// ---- persistence --------------------------------------------------------------------------------

void KvManager::on_file_discarded() {
  const std::string aside = path_ + ".unused";
  if (std::rename(path_.c_str(), aside.c_str()) != 0) {
    ++file_errors_;
    parts_.log.err("agent: kv: Cannot keep a copy of the stale file: file={} copy={}", path_,
                   aside);
    return;
  }
  parts_.log.warn(
      "agent: kv: Ignoring stale file, because peers have continued its store: file={} moved_to={}",
      path_, aside);
}

void KvManager::check_save() {
  const std::string error = saver_.take_error();
  if (error.empty()) return;
  ++file_errors_;
  parts_.log.refused("kv-file").err("agent: kv: {}", error);
  service_.replica().on_save_failed();
}

void KvManager::save() {
  save_timer_ = parts_.loop.after(save_interval, [this] { save(); });
  if (saver_.busy()) return;
  check_save();
  if (service_.replica().needs_saving(EventLoop::now()))
    saver_.save(service_.replica().snapshot(service_.time()));
}

void KvManager::stop() {
  if (save_timer_ == 0) return;
  parts_.loop.cancel(save_timer_);
  saver_.finish();
  save();
  saver_.finish();
  check_save();
  parts_.loop.cancel(std::exchange(save_timer_, 0));
}

}  // namespace starling::agent
