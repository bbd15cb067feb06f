// KvService: attaches a replica of the KV store (node/kv/kv_replica.h) to a Member.
//
// Supplies the replica's messages, clock and timer. The application may add persistence through
// replica(). Control thread only.
#pragma once

#include <functional>
#include <memory>

#include "node/kv/kv_replica.h"
#include "node/member/member.h"
#include "node/member/policy/signed_entry.h"
#include "node/member/services/outbox.h"

namespace starling::member {

class KvService final : private Service, private kv::KvReplica::Delegate {
 public:
  // See kv::KvReplica::Delegate. Each callback may be empty, and must not write to the store.
  struct Callbacks {
    std::function<void(const kv::MapEntry&)> on_change;
    std::function<void()> on_ready;
    std::function<void()> on_file_discarded;
    // Returns true if the mirror lists all members. Without it, any peer suffices.
    std::function<bool()> has_members = {};
  };
  // `member` must outlive the service. `file` is the last snapshot of an earlier run.
  KvService(Member& member, kv::KvReplica::Options options, Callbacks callbacks,
            std::optional<kv::MapFile> file = {});
  ~KvService() override;

  // Sets or deletes a key and schedules its broadcast; see kv::KvReplica::write().
  // The value of a signed request, also of a delete, is from CommandSigner::sign_kv().
  std::expected<kv::MapEntry, Error> write(const kv::LwwMap::Write& write);
  // Expires keys, and fails if the replica is not ready. Call it before reading replica().map().
  std::expected<void, Error> prepare_read();
  // For reads and snapshots.
  kv::KvReplica& replica() { return replica_; }
  const kv::KvReplica& replica() const { return replica_; }
  kv::KvReplica::Time time() const;

 private:
  void on_member(const events::Member& event) override;
  void on_remote_peers() override { count_members(); }
  void count_members();
  bool take(const events::User& event) override;
  void on_search(ClusterSearch search) override;
  std::string loading() const override;
  bool drained() const override { return replica_.drained(); }
  Handover handover() const override;
  Handover offer() override;
  void broadcast(const commands::UserEvent& event) override;
  void on_change(const kv::MapEntry& entry) override;
  std::optional<kv::KvReplica::Holders> holders(std::size_t local_max) override;
  std::optional<Endpoint> contact() override;
  void on_ready() override;
  void on_file_discarded() override;
  void on_writes_discarded(std::size_t count, std::string_view key) override;
  void on_future_entry(const kv::MapEntry& entry) override;
  void after_input();  // logs refused entries and arms the timer for the next deadline

  Member& member_;
  Context& context_;
  const Callbacks callbacks_;
  kv::KvReplica replica_;
  const std::shared_ptr<Outbox> outbox_;
  enum class Kind : std::uint8_t { other, hosted, replica };  // the last two are live
  std::vector<Kind> kinds_;                                   // by member number
  std::size_t hosted_ = 0, replicas_ = 0;
  kv::KvReplica::Counters logged_;
  Timers::Id tick_timer_ = 0;
  Instant tick_at_{};
};

}  // namespace starling::member
