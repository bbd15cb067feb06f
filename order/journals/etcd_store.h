// A journal in etcd, shared by several sequencers of which one is the writer.
//
// /starling/GROUP/ holds the key `writer` and one key per batch, named by its first id. Every
// append is a transaction conditional on `writer`, which fences a paused, partitioned or deposed
// writer.
//
// All decisions use transactions that also write. etcd 3.4 can serve stale reads, lose watch events
// and expire leases early; none of that affects safety here. The lease on `writer` only determines
// when a standby may try to take over.
//
// Single-threaded, except for interrupt().
#pragma once

#include <deque>
#include <expected>
#include <string>
#include <vector>

#include "core/base/time.h"
#include "order/journals/etcd_client.h"
#include "order/journals/store.h"

namespace starling::order {

class EtcdStore final : public Store {
 public:
  struct Options {
    std::vector<std::string> servers;  // "http://HOST:PORT"
    std::string group = "all";         // sequencers of one group replace each other
    std::string writer;                // this member's name, shown to other sequencers
    std::uint64_t nonce = 0;           // random; distinguishes runs of one member
    std::uint64_t bytes_max = 16u << 20;
    std::size_t batches_max = 20'000;
    // How long a dead writer blocks the next one. etcd's minimum is two seconds.
    std::chrono::seconds lease{5};
    Duration give_up = std::chrono::seconds(10);  // retry timeout of an append
  };
  explicit EtcdStore(Options options);
  // Releases the journal to the next writer immediately.
  ~EtcdStore() override;

  Opened open() override;
  Appended append(const Journal::Batch& batch) override;
  void close() override;
  void keep() override;
  void interrupt() override { client_.interrupt(); }

 private:
  struct Kept {
    std::string key;
    Hlc first{};
    std::size_t bytes = 0;
  };
  using Json = nlohmann::json;
  using Response = std::expected<Json, EtcdClient::Error>;

  std::string batch_key(Hlc first) const;
  Json writer_is(const std::string& value) const;  // a transaction condition
  // Runs the operations `then` in a transaction if this store is still the writer. Otherwise the
  // response names the current writer.
  Response if_writer(Json then, Duration at_most);
  Response repeat_if_writer(const Json& then);
  bool renew_lease(std::string& why);
  std::expected<std::string, std::string> take_over();  // returns the other writer's name, if any
  void end_tenure();
  std::expected<void, std::string> read_all(std::vector<Journal::Content>& kept);
  // The end of the key range to delete in order to meet the limits, or empty.
  std::string drop_until(Hlc needed);
  void compact();

  Options options_;
  std::string prefix_;      // of all keys
  std::string writer_key_;  // base64, as are writer_value_ and former_value_
  std::string writer_value_;
  std::string former_value_;  // the value before the last failed append
  EtcdClient client_;
  std::string lease_;  // lease id; empty: none
  Instant lease_ends_{};
  Instant compact_next_{};
  std::uint64_t revision_ = 0, revision_to_compact_ = 0;
  std::deque<Kept> kept_;
  std::size_t kept_bytes_ = 0;
};

}  // namespace starling::order
