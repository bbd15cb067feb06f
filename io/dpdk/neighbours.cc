#include "io/dpdk/neighbours.h"

#include <algorithm>

#include "io/address.h"

namespace starling::io {

namespace {

using std::chrono::milliseconds;

constexpr Duration between_requests = milliseconds(250);
// Minimum delay between a failed resolution and the next attempt.
constexpr Duration failed_search_backoff = milliseconds(500);

std::uint64_t hash_of(const IpAddress& address) {
  // FNV-1a. Deliberate collisions only evict entries, which are then resolved again.
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const std::byte octet : address.bytes()) {
    hash = (hash ^ std::to_integer<std::uint64_t>(octet)) * 0x100000001b3;
  }
  return hash ^ hash >> 32;
}

}  // namespace

Neighbours::Neighbours(const Options& options)
    : options_(options), entries_(options.destinations_max) {
  CHECK(std::has_single_bit(options.destinations_max) && options.destinations_max >= ways);
}

// Returns the index of the first entry in the set for `to`.
std::size_t Neighbours::set_of(const IpAddress& to) const {
  return hash_of(to) & (entries_.size() - ways);
}

Neighbours::Entry* Neighbours::existing(const IpAddress& to) {
  const std::size_t set = set_of(to);
  for (Entry& entry : std::span(entries_).subspan(set, ways)) {
    if (entry.state != State::empty && entry.to == to) return &entry;
  }
  return nullptr;
}

// Finds or creates the entry for `to`. A new entry replaces an empty one, or the first to expire.
Neighbours::Entry& Neighbours::entry_of(const IpAddress& to) {
  if (Entry* const known = existing(to)) return *known;
  const std::size_t set = set_of(to);
  const std::span<Entry> candidates = std::span(entries_).subspan(set, ways);
  Entry& victim = *std::ranges::min_element(candidates, {}, [](const Entry& entry) {
    return entry.state == State::empty ? Instant::min() : entry.until;
  });
  victim = {.to = to};
  return victim;
}

Neighbours::Found Neighbours::find(Instant now, const IpAddress& to) {
  Entry& entry = entry_of(to);
  if (entry.state == State::known && now < entry.until) return {Answer::known, entry.hop};
  if (entry.state == State::given_up && now < entry.until) return {Answer::unreachable, {}};
  if (entry.state != State::searching) {
    entry.state = State::searching;
    entry.until = now + options_.search_max;
    entry.solicit_at = now;
  }
  if (now >= entry.solicit_at) {
    entry.solicit_at = now + between_requests;
    request(to);
  }
  if (now < entry.until) return {Answer::searching, {}};
  entry.state = State::given_up;
  entry.until = now + failed_search_backoff;
  return {Answer::unreachable, {}};
}

void Neighbours::request(const IpAddress& to) {
  // Built-in resolution needs a specific local address of the same family.
  if (options_.local.any || to.bytes().size() != options_.local.address.bytes().size()) return;
  if (requests_waiting_ < requests_.size()) requests_[requests_waiting_++] = to;
}

std::size_t Neighbours::take_request(MutableBytes buffer) {
  if (requests_waiting_ == 0) return 0;
  const IpAddress target_address = requests_[--requests_waiting_];
  return write_request(buffer, {options_.local.address, options_.local.mac}, target_address);
}

std::size_t Neighbours::on_discovery(Instant now, Bytes frame, MutableBytes buffer) {
  if (options_.local.any) return 0;
  const Neighbour own{options_.local.address, options_.local.mac};
  const bool arp = frame.size() >= ethernet_bytes && big16(frame, 12) == ethertype_arp;
  if (arp != (own.address.bytes().size() == 4)) return 0;
  const std::optional<Discovered> found = read_discovery(frame, own);
  if (!found || !found->sender) return 0;
  if (found->targets_own_address) {
    // A neighbor that asks for the local MAC is about to send traffic, so create a cache entry for
    // it (RFC 826).
    learn(now, *found->sender, &entry_of(found->sender->address));
    return write_answer(buffer, own, *found->sender);
  }
  learn(now, *found->sender, existing(found->sender->address));
  return 0;
}

void Neighbours::learn(Instant now, const Neighbour& neighbour, Entry* entry) {
  if (entry == nullptr) return;
  entry->state = State::known;
  entry->until = now + options_.entry_ttl;
  entry->hop = {neighbour.mac, options_.local.address};
}

}  // namespace starling::io
