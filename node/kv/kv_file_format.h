// The file format of the KV store, which lets it survive a restart of the whole cluster.
//
// The file is small and always rewritten in full. Integers are big-endian:
//
//   "STARMAP4"
//   3 × u64     the first fields of MapFile::Header
//   u16         the number of peers in `equal_at`, each as a u32 and a u64
//   entries     as in messages (node/kv/kv_messages.h), including tombstones
//   u32         CRC-32 of all preceding bytes
//
// A second entry for a key is its LwwMap::Past. Its value has `lowered_from` and the versions, each
// as a u64. The "STARMAP2" files of version 1.0 have no peers and no such entries.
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
  static constexpr std::size_t peers_max = 1'024;
  // A key of `equal_at` that is no peer. It has the newest entry that changed while there were
  // peers.
  static constexpr std::uint32_t any_peer = 0;
  struct Header {
    Timestamp written{};
    HistoryId history = HistoryId::none;
    Timestamp confirmed{};  // when the replica was last found equal to a peer
    // The same for each of the last peers_max peers, by a hash of its address.
    std::map<std::uint32_t, Timestamp> equal_at = {};
  };
  // The error gives the offset and the fault: "damaged at byte 28: entry: truncated".
  static std::expected<MapFile, std::string> read(std::string_view content);

  const Header& header() const { return header_; }
  // Lifetimes count from Header::written.
  MapEntries entries() const { return {.entries = as_bytes(entries_)}; }
  LwwMap::Past past(std::string_view key) const {
    const auto found = pasts_.find(key);
    return found == pasts_.end() ? LwwMap::Past{} : found->second;
  }

 private:
  explicit MapFile(const Header& header) : header_(header) {}

  Header header_;
  std::string entries_;
  std::map<std::string, LwwMap::Past, std::less<>> pasts_;
};

std::string write_map_file(const LwwMap& map, const MapFile::Header& header);

}  // namespace starling::kv
