// A member's contribution to a digest: a keyed 64-bit source symbol and a keyed 64-bit weight.
//
// Tables with the same rows have the same symbols and the same sum of weights. A row is digested
// while its member is alive or suspect. The state itself is not hashed, because suspicion is
// transient. The hash is XXH3 with a secret derived from the cluster key, so outsiders cannot
// construct colliding rows. XXH3 is fast but not a proven pseudorandom function; cluster members
// are trusted not to search for collisions. Value types and pure functions only.
#pragma once

#include <array>
#include <cstdint>

#include "core/base/bucket.h"
#include "core/base/hash.h"
#include "wire/sync_records.h"

namespace starling {

// A row as used by reconciliation. The producer of the record defines the lifetime of its views.
struct MemberRecord {
  std::string_view name;
  NameHash hash{};
  Incarnation incarnation{};
  Endpoint endpoint{};
  Versions versions{};
  Bytes meta{};               // 512 bytes at most
  LamportTime status_time{};  // Serf status time; zero if there is none
  MemberState state = MemberState::alive;
};

inline SyncRecord to_wire(const MemberRecord& record) {
  return {record.name,     record.incarnation, record.state,      record.endpoint,
          record.versions, record.meta,        record.status_time};
}
inline MemberRecord from_wire(const SyncRecord& record) {
  return {.name = record.name,
          .hash = hash_name(record.name),
          .incarnation = record.incarnation,
          .endpoint = record.endpoint,
          .versions = record.versions,
          .meta = record.meta,
          .status_time = record.status_time,
          .state = record.state};
}

// Builds a left request: a record that asks a peer whether a member that this node shows as failed
// has in fact left. The record cannot change any state, because its incarnation is 0 and members
// start at 1.
inline MemberRecord left_request_for(std::string_view name, NameHash hash) {
  return {.name = name, .hash = hash, .state = MemberState::dead};
}
inline bool is_left_request(const MemberRecord& record) {
  return record.state == MemberState::dead && record.incarnation == Incarnation{0};
}

// Returns whether rows in this state are part of the digest.
constexpr bool is_digested(MemberState state) {
  return state == MemberState::alive || state == MemberState::suspect;
}

// The source symbol of a row. The top 24 bits come from the name hash, so a symbol identifies its
// bucket. The low 40 bits are a keyed hash of the whole row.
enum class Symbol : std::uint64_t {};

constexpr std::uint64_t to_number(Symbol symbol) {
  return static_cast<std::uint64_t>(symbol);
}
constexpr Bucket bucket_of(Symbol symbol) {
  return Bucket{static_cast<std::uint16_t>(to_number(symbol) >> (64 - bucket_bits))};
}
// Returns the bits common to all symbols of one name. Two names collide with probability 2^-24.
constexpr std::uint32_t name_part(Symbol symbol) {
  return static_cast<std::uint32_t>(to_number(symbol) >> 40);
}

class DigestKey {
 public:
  // `cluster_key` is the primary encryption key; empty if the cluster is not encrypted.
  explicit DigestKey(Bytes cluster_key = {});

  Bytes secret() const { return secret_; }
  // Keyed hash of a source symbol. It determines the coded-symbol indices and checksum
  // (rateless.h).
  std::uint64_t hash(Symbol symbol) const {
    const std::uint64_t number = to_number(symbol);
    return XXH3_64bits_withSecret(&number, sizeof number, secret_.data(), secret_.size());
  }

 private:
  alignas(64) std::array<std::byte, 192> secret_;
};

struct DigestTerm {
  Symbol symbol{};
  std::uint64_t weight = 0;
  friend bool operator==(const DigestTerm&, const DigestTerm&) = default;
};

// The name must be at most 255 bytes and the metadata at most 512.
DigestTerm digest_term_of(const DigestKey& key, const MemberRecord& record);

// Cached hashes of a row's name and metadata, which rarely change. They speed up computing the term
// of the same row repeatedly.
struct TextHashes {
  TextHashes(const DigestKey& key, NameHash hash, std::string_view text, Bytes meta);
  NameHash name;  // result of hash_name()
  std::uint16_t name_bytes, meta_bytes;
  std::uint64_t keyed_name, keyed_meta;
};
struct RowFacts {
  Incarnation incarnation;
  LamportTime status_time;
  const Endpoint& endpoint;
  const Versions& versions;
};
DigestTerm digest_term_of(const DigestKey& key, const TextHashes& texts, const RowFacts& facts);

}  // namespace starling
