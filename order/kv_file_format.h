// The file format of the KV store, which lets it survive a restart of the whole cluster.
//
// The file is small and always rewritten in full. Integers are big-endian:
//
//   "STARMAP1", u64 time of writing, in microseconds since 1970
//   entries     as in messages (order/kv_messages.h), including tombstones
//   u32         CRC-32 of all preceding bytes
//
// Encoding and decoding only; the caller does the I/O.
#pragma once

#include <expected>
#include <string>

#include "order/kv_messages.h"
#include "order/lww_map.h"

namespace starling::order {

std::string write_map_file(const LwwMap& map, Hlc now);

// The validated content of a KV file.
class MapFile {
 public:
  // The error gives the offset and the fault: "damaged at byte 28: entry: truncated".
  static std::expected<MapFile, std::string> read(std::string content);

  Hlc written() const { return written_; }
  // Whether the file is older than the tombstone lifetime. Peers may then have dropped tombstones,
  // so merging the file could resurrect deleted keys.
  bool is_old(Hlc now) const { return to_number(written_) + map_deleted_us < to_number(now); }
  // Calls the callback for each entry that changes the map.
  template <class OnChanged>
  void merge_into(LwwMap& map, Hlc now, OnChanged&& on_change) const {
    const MapEntries all{.entries = entries()};
    all.for_each([&](const MapEntry& entry) {
      if (map.merge(entry, now) == LwwMap::Merged::stored) on_change(entry);
    });
  }
  void merge_into(LwwMap& map, Hlc now) const {
    merge_into(map, now, [](const MapEntry&) {});
  }

 private:
  explicit MapFile(std::string content) : content_(std::move(content)) {}
  Bytes entries() const;

  std::string content_;
  Hlc written_{};
};

}  // namespace starling::order
