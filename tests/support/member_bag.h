// MemberBag is an in-memory RecordSource for tests and benchmarks. It merges rows as memberlist
// does.
//
// Rows are stored in one vector per bucket. Outgoing messages go to the callback set with
// on_send(). Records with names longer than 24 bytes are ignored.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/digest/record_source.h"
#include "tests/support/arena_block.h"

namespace starling::test {

struct BagRow {
  std::array<char, 24> name{};
  std::uint8_t name_bytes = 0;
  MemberState state = MemberState::alive;
  std::uint16_t meta = 0;  // index into MemberBag::metas_
  Incarnation incarnation{1};
  NameHash hash{};
  LamportTime status_time{1};
  Endpoint endpoint;
};

class MemberBag : public RecordSource {
 public:
  using Send = std::function<void(const Endpoint& to, Bytes message)>;
  struct Options {
    std::uint32_t coded_symbols = 4096;
    Bytes key;
  };
  explicit MemberBag(const Options& options);
  MemberBag(const MemberBag&) = delete;
  MemberBag& operator=(const MemberBag&) = delete;

  void on_send(Send send) { send_ = std::move(send); }

  // Adds or replaces the row with this name. The name must not exceed 24 bytes.
  void put(const MemberRecord& record);
  void erase(std::string_view name);
  // Recomputes the digest from all rows.
  void rebuild();
  std::size_t size() const;
  std::uint64_t applied() const { return applied_; }

  const DigestSum& digest() const override { return sum_; }
  std::span<const CodedSymbol> coded_symbols() const { return digest_->coded_symbols(); }
  void for_each_in_buckets(Bucket first, std::uint32_t buckets,
                           const RecordVisitor& visit) const override;
  std::optional<MemberRecord> find(NameHash hash, std::string_view name) const override;
  void apply(const MemberRecord& record, const Endpoint& from) override;
  void send(const Endpoint& to, Bytes message) override { send_(to, message); }

  // While true, put() and erase() do not update the digest. Use it to fill a large bag before
  // rebuild().
  bool filling = false;

 private:
  MemberRecord view(const BagRow& row) const;
  BagRow* row_of(NameHash hash, std::string_view name);
  const BagRow* row_of(NameHash hash, std::string_view name) const;
  std::uint16_t meta_of(Bytes meta);
  void changed(const std::optional<DigestTerm>& before, const BagRow* after);

  ArenaBlock block_;
  std::unique_ptr<DigestTable> digest_;
  std::array<const DigestTable*, 1> tables_{digest_.get()};
  DigestSum sum_{tables_, tables_.front()};
  std::vector<std::vector<BagRow>> buckets_;
  std::vector<std::string> metas_;
  Send send_;
  std::uint64_t applied_ = 0;
};

// Returns row `number` of a synthetic cluster. Names look like node-00000000123 if `plain_names` is
// set, and are 16 random hexadecimal digits otherwise. `name` provides the storage for the name.
MemberRecord synthetic_record(std::uint32_t number, bool plain_names, std::string& name);

}  // namespace starling::test
