#include "io/dpdk/route_table.h"

#include <endian.h>

#include <algorithm>

#include "io/address.h"

namespace starling::io {

namespace {

// Appends the first address of `prefix` and the first address after it, which wraps around to zero.
void append_bounds(const Prefix& prefix, std::vector<IpAddress>& bounds) {
  std::array<std::byte, 16> storage{};
  const Bytes address = prefix.address.bytes(), bound = Bytes(storage).first(address.size());
  const auto mask = [](unsigned bit) { return std::byte{0x80} >> bit % 8; };
  for (unsigned bit = 0; bit < prefix.bits; ++bit) storage[bit / 8] |= address[bit / 8] & mask(bit);
  bounds.emplace_back(bound);
  for (unsigned bit = prefix.bits; bit-- > 0;) {
    if (((storage[bit / 8] ^= mask(bit)) & mask(bit)) != std::byte{0}) break;
  }
  bounds.emplace_back(bound);
}

}  // namespace

std::vector<IpAddress> range_starts(std::vector<Prefix> prefixes) {
  // The kernel treats these specially even if it has no route for them.
  constexpr std::pair<std::string_view, unsigned> special[] = {
      {"0.0.0.0", 8}, {"127.0.0.0", 8}, {"224.0.0.0", 4}, {"255.255.255.255", 32},
      {"::", 16},     {"fe80::", 10},   {"ff00::", 8}};
  for (const auto& [text, bits] : special)
    prefixes.push_back({address_from(text)->endpoint.address, bits});
  std::vector<IpAddress> starts;
  for (const Prefix& prefix : prefixes) append_bounds(prefix, starts);
  std::ranges::sort(starts, {}, [](const IpAddress& address) { return RouteTable::Key(address); });
  starts.erase(std::unique(starts.begin(), starts.end()), starts.end());
  return starts;
}

RouteTable::Key::Key(const IpAddress& address) : size(address.bytes().size()) {
  const std::byte* const octets = address.bytes().data();
  if (size == 4) {
    std::uint32_t word;
    std::memcpy(&word, octets, sizeof word);
    high = be32toh(word);
  } else if (size == 16) {
    std::array<std::uint64_t, 2> words;
    std::memcpy(words.data(), octets, sizeof words);
    high = be64toh(words[0]);
    low = be64toh(words[1]);
  }
}

RouteTable::RouteTable(std::vector<Range> ranges, std::vector<KernelNeighbour> neighbours)
    : ranges_(std::move(ranges)), used_(neighbours.size()) {
  const auto same_route = [](const Range& one, const Range& other) {
    return one.gateway == other.gateway && one.source == other.source && one.mtu == other.mtu;
  };
  ranges_.erase(std::unique(ranges_.begin(), ranges_.end(), same_route), ranges_.end());
  for (const Range& range : ranges_) starts_.emplace_back(range.first);
  std::ranges::sort(neighbours, {}, [](const KernelNeighbour& each) { return Key(each.address); });
  for (const KernelNeighbour& each : neighbours) {
    neighbours_.emplace_back(each.address);
    macs_.push_back(*each.mac);
  }
}

std::optional<std::size_t> RouteTable::index_of(const Key& neighbour) const {
  const auto at = std::ranges::lower_bound(neighbours_, neighbour);
  if (at == neighbours_.end() || *at != neighbour) return std::nullopt;
  return static_cast<std::size_t>(at - neighbours_.begin());
}

RouteTable::Match RouteTable::find(const IpAddress& to) const {
  const Key key(to);
  const auto after = std::ranges::upper_bound(starts_, key);
  if (after == starts_.begin()) return {};
  const Range& range = ranges_[static_cast<std::size_t>(after - starts_.begin()) - 1];
  if (range.source.bytes().size() != key.size) return {};
  const auto index = index_of(range.gateway.empty() ? key : Key(range.gateway));
  if (!index) return {};
  return {{macs_[*index], range.source}, range.mtu, &used_[*index]};
}

std::optional<MacAddress> RouteTable::mac_of(const IpAddress& neighbour) const {
  const auto index = index_of(Key(neighbour));
  return index ? std::optional(macs_[*index]) : std::nullopt;
}

bool RouteTable::take_used(const IpAddress& neighbour) const {
  const auto index = index_of(Key(neighbour));
  // Pairs with the store in Match::use().
  return index && used_[*index].exchange(false, std::memory_order_relaxed);
}

}  // namespace starling::io
