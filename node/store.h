// Store: the KV store of a Node, with its admission, its file and its counters.
//
// Node does not refer to it, so a static link omits it if it is unused. Control thread only.
#pragma once

#include "node/member/services/kv_service.h"
#include "node/node.h"

namespace starling::node {

class Store {
 public:
  // A change is passed to the storage within this time, unless the previous write is still running.
  static constexpr Duration save_interval = std::chrono::milliseconds(250);

  // `node` must outlive the store. `file` is the content of StateFile::kv at the start. The store
  // handles Callbacks::on_file_discarded and has_members itself.
  Store(Node& node, member::KvService::Callbacks callbacks, std::optional<kv::MapFile> file,
        std::uint64_t seed);

  // As in member::KvService, if the node admits the write.
  std::expected<kv::MapEntry, Error> write(const kv::LwwMap::Write& write);
  std::expected<void, Error> prepare_read() { return service_.prepare_read(); }
  const kv::KvReplica& replica() const { return service_.replica(); }
  std::vector<std::pair<const char*, std::uint64_t>> counters() const;

 private:
  void on_timer();
  void save();

  Node& node_;
  member::KvService service_;
  member::Timer timer_{node_.member().context(), [this] { on_timer(); }};
  member::CallbackHandle closing_;
};

}  // namespace starling::node
