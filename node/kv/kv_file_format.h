// The file format of the KV store, which lets it survive a restart of the whole cluster.
//
// The file is small and always rewritten in full. Integers are big-endian:
//
//   "STARMAP2"
//   3 × u64     the fields of MapFile::Header.
//   entries     as in messages (node/kv/kv_messages.h), including tombstones
//   u32         CRC-32 of all preceding bytes
//
// A second entry for a key is its LwwMap::Retraction, and is marked as deleted unless `of_entry` is
// set. A file that has one begins with "STARMAP3".
//
// Encoding and decoding only; the caller does the I/O.
#pragma once

#include <expected>
#include <string>

#include "node/kv/kv_messages.h"
#include "node/kv/lww_map.h"

namespace starling::kv {

// The validated content of a KV file.
class MapFile {
 public:
  struct Header {
    Timestamp written{};
    HistoryId history = HistoryId::none;
    Timestamp confirmed{};  // when the replica was last found equal to a peer
  };
  // The error gives the offset and the fault: "damaged at byte 28: entry: truncated".
  static std::expected<MapFile, std::string> read(std::string_view content);

  const Header& header() const { return header_; }
  // Lifetimes count from Header::written.
  MapEntries entries() const { return {.entries = as_bytes(entries_)}; }
  LwwMap::Retraction retraction(std::string_view key) const {
    const auto found = retractions_.find(key);
    return found == retractions_.end() ? LwwMap::Retraction{} : found->second;
  }

 private:
  explicit MapFile(const Header& header) : header_(header) {}

  Header header_;
  std::string entries_;
  std::map<std::string, LwwMap::Retraction, std::less<>> retractions_;
};

std::string write_map_file(const LwwMap& map, const MapFile::Header& header);

}  // namespace starling::kv
