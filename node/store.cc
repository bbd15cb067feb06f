#include "node/store.h"

namespace starling::node {
namespace {

kv::KvReplica::Options replica_options(Node& node, std::uint64_t seed) {
  const Options& options = node.options();
  return {.name = node.member().name(),
          .limits = {.keys_max = static_cast<std::size_t>(options.kv_keys_max),
                     .bytes_max = static_cast<std::size_t>(options.kv_bytes_max),
                     .tombstone_lifetime = options.kv_tombstone_timeout},
          .expects_join = node.expects_peers(),
          .seed = seed};
}

member::KvService::Callbacks with_node(member::KvService::Callbacks callbacks, Node& node) {
  callbacks.has_members = [&node] { return node.has_members(); };
  callbacks.on_file_discarded = [&file = node.kv_file] {
    file.set_aside("kv: Ignoring stale file, because peers have continued its store");
  };
  return callbacks;
}

}  // namespace

Store::Store(Node& node, member::KvService::Callbacks callbacks, std::optional<kv::MapFile> file,
             std::uint64_t seed)
    : node_(node),
      service_(node.member(), replica_options(node, seed), with_node(std::move(callbacks), node),
               std::move(file)) {
  if (!node_.kv_file.enabled()) return;
  timer_.after(save_interval);
  closing_ = node_.closing.add([this] { save(); });
}

std::expected<kv::MapEntry, Error> Store::write(const kv::LwwMap::Write& write) {
  if (Error error = node_.admit(); !error.empty()) return std::unexpected(std::move(error));
  return service_.write(write);
}

void Store::on_timer() {
  timer_.after(save_interval);
  if (!node_.kv_file.writing()) save();
}

void Store::save() {
  const kv::KvReplica::Time time = service_.time();
  if (replica().needs_saving(time.now)) node_.kv_file.save(service_.replica().snapshot(time));
}

std::vector<std::pair<const char*, std::uint64_t>> Store::counters() const {
  const kv::KvReplica::Counters& counted = replica().counters();
  return {{"kv_keys", replica().map().keys()},
          {"kv_keys_deleted", replica().map().tombstones()},
          {"kv_bytes", replica().map().bytes()},
          {"kv_entries_in", counted.entries_in},
          {"kv_timestamps_rejected", counted.timestamps_rejected},
          {"kv_entries_refused", counted.entries_refused},
          {"kv_messages_sent", counted.direct_messages_sent}};
}

}  // namespace starling::node
