// Compact encoding of member table rows, as exchanged by starling peers.
//
// A record depends only on earlier records in the same datagram. A name stores only the bytes that
// differ from the previous name. An address or meta that has already appeared is a one-byte index.
// Versions, port and meta take no space if they equal those of the previous record. A record with a
// unique 16-byte name and a unique IPv4 address typically takes at most 27 bytes.
//
//   head         u8  bits 0-1 state, 2 versions unchanged, 3 port unchanged,
//                    4-5 address: 0 four bytes, 1 sixteen bytes, 2 index u8, 3 none
//                    6-7 meta: 0 unchanged, 1 index u8, 2 length u16 and bytes, 3 empty
//   share        u8  high nibble: length of the prefix shared with the previous name;
//                    low nibble: length of the shared suffix
//   middle       u8 length, then the rest of the name
//   incarnation  varint
//   status time  varint
//   address      as selected by head
//   port         u16, unless unchanged
//   versions     7 bytes, unless unchanged
//   meta         as selected by head
//
// The first record is encoded against an empty name, port 0, Versions{} and an empty meta. The last
// 32 addresses and 16 metas that were written in full can be referenced by index; indexes are
// assigned round-robin. All types are values. Readers and writers are stack objects and do not
// allocate.
#pragma once

#include "wire/base/bytes.h"
#include "wire/base/types.h"
#include "wire/tags.h"

namespace starling {

struct SyncRecord {
  std::string_view name;  // 1 to 255 bytes
  Incarnation incarnation{};
  MemberState state = MemberState::alive;
  Endpoint endpoint;
  Versions versions;
  Bytes meta;  // at most meta_bytes_max
  LamportTime status_time{};
};

inline constexpr std::size_t sync_name_bytes_max = 255;
// Maximum size of a record that shares nothing with earlier records.
inline constexpr std::size_t sync_record_bytes_max =
    3 + sync_name_bytes_max + 5 + 10 + 16 + 2 + 7 + 2 + meta_bytes_max;

// The compression context of one datagram, which the writer and the reader maintain identically.
struct SyncRecordContext {
  static constexpr std::uint8_t addresses_max = 32;
  static constexpr std::uint8_t metas_max = 16;

  std::array<IpAddress, addresses_max> addresses;
  std::array<Bytes, metas_max> metas;
  std::uint32_t addresses_seen = 0;
  std::uint32_t metas_seen = 0;
  std::uint16_t port = 0;
  Versions versions;
  Bytes meta;

  void remember_address(const IpAddress& address) {
    addresses[addresses_seen++ % addresses_max] = address;
  }
  void remember_meta(Bytes bytes) { metas[metas_seen++ % metas_max] = bytes; }
};

// Appends records to a datagram; nothing else may be written to `out` in between.
class SyncRecordWriter {
 public:
  explicit SyncRecordWriter(Writer& out) : out_(out) {}

  // Returns false and writes nothing if the record does not fit. The name and the meta must be
  // within their size limits.
  bool add(const SyncRecord& record);
  std::uint32_t count() const { return count_; }

 private:
  void put_name(std::string_view name);

  Writer& out_;
  SyncRecordContext context_;
  std::array<char, sync_name_bytes_max> name_;  // the previous record's name
  std::size_t name_bytes_ = 0;
  std::uint32_t count_ = 0;
};

// Decodes records from a view. A record's name is valid until the next call; its meta is valid as
// long as the datagram.
class SyncRecordReader {
 public:
  explicit SyncRecordReader(Bytes records) : in_(records, "sync record") {}

  // Returns false at the end of the input or on the first error.
  bool next(SyncRecord& record);
  bool ok() const { return in_.ok(); }
  // Only valid when !ok().
  const WireError& error() const { return in_.error(); }

 private:
  std::string_view read_name();
  IpAddress read_address(std::uint8_t form);
  Bytes read_meta(std::uint8_t form);

  Reader in_;
  SyncRecordContext context_;
  std::array<std::array<char, sync_name_bytes_max>, 2> names_;  // current and previous, alternating
  std::size_t name_bytes_ = 0;
  std::size_t current_name_ = 0;
};

}  // namespace starling
