#include "node/member/mirror/tag_sets.h"

#include <bit>
#include <new>

#include "wire/base/check.h"
#include "wire/msgpack.h"

namespace starling::member {

std::string encode_tags(const Tags& tags) {
  constexpr std::size_t header_bytes_max = 5;
  std::size_t bytes_max = header_bytes_max;
  for (const auto& [key, value] : tags) {
    bytes_max += key.size() + value.size() + 2 * header_bytes_max;
  }
  std::string encoded(bytes_max, '\0');
  Writer out{std::as_writable_bytes(std::span(encoded))};
  msgpack::write_map_header(out, tags.size());
  for (const auto& [key, value] : tags) {
    msgpack::write_str(out, key);
    msgpack::write_str(out, value);
  }
  encoded.resize(out.size());
  return encoded;
}

Tags decode_tags(std::string_view encoded) {
  Reader in(as_bytes(encoded), "tags");
  Tags tags;
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const std::string_view key = msgpack::read_text(in);
    tags[std::string(key)] = msgpack::read_text(in);
  }
  CHECK(in.ok());
  return tags;
}

TagSets::~TagSets() {
  for (Held* set : buckets_) {
    while (set != nullptr) ::operator delete(std::exchange(set, set->next));
  }
}

TagSets::Held*& TagSets::bucket_of(std::string_view text) {
  const std::size_t range = std::bit_ceil(buckets_.size());
  const std::size_t index = static_cast<std::size_t>(key_.of(text)) & (range - 1);
  return buckets_[index < buckets_.size() ? index : index - range / 2];
}

void TagSets::link(Held& set) {
  set.next = std::exchange(bucket_of(encoded(set)), &set);
}

void TagSets::add_bucket() {
  Held* set = std::exchange(buckets_[buckets_.size() - std::bit_floor(buckets_.size())], nullptr);
  buckets_.push_back(nullptr);
  while (set != nullptr) link(*std::exchange(set, set->next));
}

TagSets::Held& TagSets::take(std::string_view text) {
  Held*& first = bucket_of(text);
  Held* set = first;
  while (set != nullptr && encoded(*set) != text) set = set->next;
  if (set == nullptr) {
    first = set = new (::operator new(sizeof(Held) + text.size()))
        Held{first, 0, static_cast<std::uint32_t>(text.size())};
    text.copy(reinterpret_cast<char*>(set + 1), text.size());
    if (++size_ > buckets_.size()) add_bucket();
  }
  ++set->references;
  return *set;
}

void TagSets::release(Held& set) {
  CHECK(set.references > 0);
  if (--set.references > 0) return;
  Held** at = &bucket_of(encoded(set));
  while (*at != &set) at = &(*at)->next;
  *at = set.next;
  --size_;
  ::operator delete(&set);
}

}  // namespace starling::member
