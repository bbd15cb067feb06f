// MapSet: an LwwMap as a reconciled set (core/digest/pull.h), for both sides of a pull.
//
// The set includes the tombstones. Created for a single call, on the map's thread.
#pragma once

#include "core/digest/pull.h"
#include "node/kv/kv_messages.h"

namespace starling::kv {

class MapSet final : public PulledSet {
 public:
  using PageBuffer = std::array<std::byte, direct_message_bytes_max - KvMessage::page_header_bytes>;

  // `merge` receives each page, and returns false if it is malformed.
  explicit MapSet(const LwwMap& map, std::function<bool(Bytes)> merge = {})
      : map_(map), merge_(std::move(merge)) {}

  std::uint32_t size() const override { return entries_in(map_.total()); }
  RangeSums sums(const SumsRequest& request) const override;
  std::size_t list(KeyRange range, std::span<Known> out) const override;
  bool merge(Bytes entries) override { return merge_(entries); }
  // Omits the entries that `may_serve` rejects, if that is set.
  PageResponse page(const PageRequest& request, PageBuffer& buffer,
                    const std::function<bool(const MapEntry&)>& may_serve = {}) const;

 private:
  const LwwMap& map_;
  const std::function<bool(Bytes)> merge_;
};

}  // namespace starling::kv
