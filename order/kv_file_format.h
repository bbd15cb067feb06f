// A map as a file, so that it outlives a restart of the whole cluster.
//
// Small enough to be written whole each time. Integers are big-endian:
//
//   "STARMAP1", u64 when it was written, in microseconds since 1970
//   entries     as in notes (order/kv_messages.h), deleted ones as well
//   u32         CRC-32 of all before
//
// Only the content: whoever owns the map reads and writes the file.
#pragma once

#include <expected>
#include <string>

#include "order/kv_messages.h"
#include "order/lww_map.h"

namespace starling::order {

std::string write_map_file(const LwwMap& map, Hlc now);

// A checked file of a map. A value.
class MapFile {
 public:
  // The error says what is wrong with it and where: "damaged at byte 28: entry: truncated".
  static std::expected<MapFile, std::string> read(std::string content);

  Hlc written() const { return written_; }
  // Whether members may have forgotten since what was deleted: its keys could come back.
  bool is_old(Hlc now) const { return to_number(written_) + map_deleted_us < to_number(now); }
  // `on_news` is called for each entry that the map did not have.
  template <class OnNews>
  void merge_into(LwwMap& map, Hlc now, OnNews&& on_news) const {
    const MapEntries all{.entries = entries()};
    all.for_each([&](const MapEntry& entry) {
      if (map.merge(entry, now) == LwwMap::Merged::news) on_news(entry);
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
