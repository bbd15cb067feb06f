// A journal in etcd, shared by several sequencers of which one is the writer.
//
// The keys under PREFIX/CLUSTER/GROUP/ are:
//
//   meta/writer     "REACH NAME", attached to the writer's lease
//   meta/key        the wrapped data key (record_chain.h)
//   record/NUMBER   a sealed record; the number has 16 hexadecimal digits
//
// Each open() obtains a new lease. Every append, and the last read of open(), is a transaction
// conditional on meta/writer having that lease. This fences a paused, partitioned or deposed
// writer, and its delayed requests. The two meta keys are always written together, conditional on
// their revisions, so a delayed request cannot restore an earlier writer either.
//
// All decisions use transactions that also write. etcd 3.4 can serve stale reads and expire leases
// early; neither affects safety here. The lease's expiry only lets a standby take over without
// evidence that the writer has failed.
//
// A standby reads the records while it waits, so that a takeover reads only the newest.
#pragma once

#include "io/journal/etcd_client.h"
#include "io/journal/record_chain.h"
#include "io/journal/store.h"

namespace starling::order {

class EtcdStore final : public Store {
 public:
  struct Options {
    EtcdClient::Options etcd;
    std::string prefix = "/starling";
    std::string cluster = "default";  // no slash
    std::string group = "all";        // no slash; sequencers of one group replace each other
    std::string writer;               // this member's name, shown to other sequencers
    std::chrono::seconds lease{2};    // etcd's minimum
    Duration compaction{};  // if not zero, the writer compacts all of etcd's older history
  };
  EtcdStore(Options options, const Keyring& keyring);

  bool shared() const override { return true; }
  // etcd's default limit for a request is 1.5 MiB.
  std::size_t record_bytes_max() const override { return 1'408u << 10; }
  void set_interrupted(bool on) override { client_.set_interrupted(on); }

  Opened open(std::optional<std::uint64_t> replace) override;
  Appended append(const Journal::Record& record, std::uint64_t needed) override;
  Appended confirm() override;
  void close() override;
  std::string maintain() override;
  void set_reach(std::uint32_t members) override { reach_ = members; }
  void rekey(const Keyring& keyring) override;

 private:
  struct Meta {
    etcd::KeyValue writer, key;  // revision 0 if absent
    Journal::Holder holder() const;
  };
  // The state of a writer, from the grant of its lease until close().
  struct Tenure {
    std::int64_t lease = 0;
    Instant renewed{};
    bool opened = false;
    std::int64_t revision = 0;  // etcd's, when meta_ was read
    std::string wrapped_key = {};
    std::uint64_t oldest = 0;       // the first record that is not deleted
    std::size_t bytes_written = 0;  // since the last deletion
    Instant next_probe{}, next_compaction{};
    std::int64_t revision_to_compact = 0;
  };
  using Result = std::expected<void, std::string>;  // the error is user-facing

  std::string record_key(std::uint64_t number) const;
  Meta meta_in(const etcd::Response& response) const;
  etcd::Transaction if_writer() const;
  etcd::Transaction write_meta() const;
  std::string writer_value() const;

  Result try_to_open(std::optional<std::uint64_t> replace, Opened& opened);
  Result load_data_key();
  Result check_unused();
  Result acquire();
  Result read_records(Instant until);
  std::unexpected<std::string> damaged(const std::string& what);
  Appended after_quota_error(const EtcdClient::Error& error, std::uint64_t number,
                             const std::string& sealed);
  void probe(Instant now);

  const Options options_;
  const std::string name_;       // CLUSTER/GROUP
  const std::string directory_;  // PREFIX/CLUSTER/GROUP/
  Keyring keyring_;
  std::uint32_t reach_ = 0;
  Meta meta_;                         // as last read
  std::optional<RecordChain> chain_;  // set once the data key is known
  std::string trusted_key_;           // a value of meta/key that holds the chain's data key
  std::int64_t page_records_;
  std::string damage_;  // returned by open() until damage_until_
  Instant damage_until_{};
  std::optional<Tenure> tenure_;
  EtcdClient client_;
};

}  // namespace starling::order
