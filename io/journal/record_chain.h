// Encryption and authentication of a journal's records, for storage that is not trusted.
//
// A journal has one random data key. It is stored wrapped under each gossip key, so it survives key
// rotation. Without gossip keys it is wrapped under a public constant, which protects nothing.
//
// A sealed value is salt (24 random bytes), ciphertext and tag. The cipher is AES-256-GCM with a
// zero nonce; its key is the HMAC-SHA-256 of the salt, the journal's name and the record's number,
// under the data key. The plaintext of a record is:
//
//   oldest    u64       the number of the journal's oldest record, which exposes deletions
//   previous  16 bytes  the tag of the previous record, which exposes a record of another history
//   content
//
// Single-threaded; no I/O.
#pragma once

#include <array>
#include <deque>
#include <optional>

#include "node/order/journal.h"

namespace starling::order {

AesKey new_data_key();
// `journal` names the cluster and the group.
std::string wrap_data_key(const AesKey& key, const Keyring& keyring, std::string_view journal);
// Returns nullopt unless a key of `keyring` has wrapped it for this journal.
std::optional<AesKey> unwrap_data_key(std::string_view wrapped, const Keyring& keyring,
                                      std::string_view journal);

// A journal's newest run of consecutive records.
class RecordChain {
 public:
  RecordChain(const AesKey& data_key, std::string journal)
      : key_(data_key), journal_(std::move(journal)) {}

  const AesKey& data_key() const { return key_; }
  // The number of the newest record, or 0.
  std::uint64_t last() const { return last_; }

  // Reading. Add the records by ascending number; the newest may be added again. Returns false if
  // the record is not authentic.
  bool add(std::uint64_t number, std::string_view sealed);
  // Returns the number of a record that the journal should have and that is missing, or that is
  // not the predecessor of the next one.
  std::optional<std::uint64_t> missing() const;
  std::vector<Journal::Record> take_records();
  // Forgets all records.
  void clear() { *this = RecordChain(key_, journal_); }

  // Writing. Seals the successor of the newest record. Call advance() once it is stored.
  std::string seal(const Journal::Record& record, std::uint64_t oldest) const;
  void advance(std::uint64_t number, std::string_view sealed);

 private:
  AesKey key_;
  std::string journal_;
  std::deque<Journal::Record> records_;
  std::uint64_t last_ = 0, oldest_ = 0;
  std::array<std::byte, 16> last_tag_{};
};

}  // namespace starling::order
