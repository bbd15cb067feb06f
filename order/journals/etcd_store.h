// EtcdStore: a journal in a cluster of etcd servers, for several sequencers of which one writes.
//
// Below /starling/GROUP/ lies `writer`, the present one, and a key for each batch, named by its
// first mark. Every append is one transaction: if `writer` is still mine, put the batch. So a
// writer that was paused, cut off or replaced can write nothing, whatever it believes.
//
// The rule of this adapter: decide only by transactions that also write. etcd 3.4 can answer a
// plain read from the past, lose what is watched, and take leases away too early; none of that
// matters here. The lease of `writer` only says when others may try, and no watch and no revision
// decides anything.
//
// One thread, but for interrupt().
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
    std::string writer;                // this member's name, for the others
    std::uint64_t nonce = 0;           // drawn at the start: tells two lives of a member apart
    std::uint64_t bytes_max = 16u << 20;
    std::size_t batches_max = 20'000;
    // How long a writer that is gone holds up the next one. etcd takes at least two seconds.
    std::chrono::seconds lease{5};
    Duration give_up = std::chrono::seconds(10);  // an append that no server answers
  };
  explicit EtcdStore(Options options);
  // Makes room for the next writer at once.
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
  using Answer = std::expected<Json, EtcdClient::Error>;

  std::string batch_key(Hlc first) const;
  Json writer_is(const std::string& value) const;  // a condition
  // If the writer is still this one, does `then`; otherwise the answer says who is.
  Answer if_writer(Json then, Duration at_most);
  Answer repeat_if_writer(const Json& then);
  bool renew_lease(std::string& why);
  std::expected<std::string, std::string> take_over();  // the writer's name, if it is another one
  void end_tenure();
  std::expected<void, std::string> read_all(std::vector<Journal::Content>& kept);
  // Those that are too many, as the end of a range of keys; empty: none.
  std::string drop_until(Hlc needed);
  void compact();

  Options options_;
  std::string prefix_;      // of all keys
  std::string writer_key_;  // base64, as the following
  std::string writer_value_;
  std::string former_value_;  // ours before the last append that failed
  EtcdClient client_;
  std::string lease_;  // its number; empty: none
  Instant lease_ends_{};
  Instant compact_next_{};
  std::uint64_t revision_ = 0, revision_to_compact_ = 0;
  std::deque<Kept> kept_;
  std::size_t kept_bytes_ = 0;
};

}  // namespace starling::order
