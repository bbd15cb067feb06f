#include "core/events/packet_store.h"

#include <bit>
#include <utility>

namespace starling {

namespace {

// One chain per full packet. Chains of the smallest packets then have about 20 entries.
std::size_t packet_chains(std::size_t bytes) {
  return std::bit_ceil(bytes / 1'024 + 1);
}

std::size_t stored_bytes(std::size_t bytes) {
  return round_up(sizeof(StoredPacket) + bytes, alignof(StoredPacket));
}

}  // namespace

PacketStore::PacketStore(Arena& arena, std::size_t bytes)
    : memory_(arena.bytes(round_up(bytes, alignof(StoredPacket)))),
      chains_(arena.make<std::uint64_t>(packet_chains(bytes))),
      oldest_(memory_.size()),
      end_(oldest_) {}

std::size_t PacketStore::footprint(std::size_t bytes) {
  Footprint need;
  need.bytes(round_up(bytes, alignof(StoredPacket)));
  need.make<std::uint64_t>(packet_chains(bytes));
  return need.total();
}

const StoredPacket* PacketStore::find(LogKey log, std::uint64_t number) const {
  for (std::uint64_t position = chains_[chain_of(log, number)]; position >= oldest_;) {
    const StoredPacket& packet = at(position);
    if (packet.position.packet == number && packet.log == log) return &packet;
    position = packet.older;
  }
  return nullptr;
}

// A packet never wraps around. If it does not fit before the end, it starts the next lap.
std::uint64_t PacketStore::start_for(std::size_t bytes) const {
  const std::size_t to_end = memory_.size() - end_ % memory_.size();
  return stored_bytes(bytes) <= to_end ? end_ : end_ + to_end;
}

bool PacketStore::has_space(std::size_t bytes) const {
  return start_for(bytes) + stored_bytes(bytes) - oldest_ <= memory_.size();
}

const StoredPacket& PacketStore::evict() {
  CHECK(oldest_ < end_);  // the capacity is at least two packets
  const StoredPacket& packet = at(oldest_);
  oldest_ += stored_bytes(packet.size);
  if (oldest_ == lap_end_) oldest_ = round_up(oldest_, memory_.size());
  return packet;
}

void PacketStore::append(const StoredPacket& header, Bytes bytes) {
  const std::uint64_t start = start_for(bytes.size());
  if (start != end_) lap_end_ = end_;
  if (oldest_ == end_) oldest_ = start;
  std::byte* const place = memory_.data() + start % memory_.size();
  StoredPacket& packet = *std::construct_at(reinterpret_cast<StoredPacket*>(place), header);
  packet.size = static_cast<std::uint16_t>(bytes.size());
  packet.older = std::exchange(chains_[chain_of(header.log, header.position.packet)], start);
  if (!bytes.empty()) std::memcpy(place + sizeof packet, bytes.data(), bytes.size());
  end_ = start + stored_bytes(bytes.size());
}

const StoredPacket& PacketStore::at(std::uint64_t position) const {
  return *std::launder(
      reinterpret_cast<const StoredPacket*>(memory_.data() + position % memory_.size()));
}

// Consecutive packets use consecutive chains, which keeps the index in the cache. The high bits of
// the number are mixed in, so that numbers with a large stride do not share a chain.
std::size_t PacketStore::chain_of(LogKey log, std::uint64_t number) const {
  const std::uint64_t mixed =
      (number >> 8 ^ std::uint64_t{log.serial} << 40) * 0x9e37'79b9'7f4a'7c15;
  return ((mixed >> 40) + number) & (chains_.size() - 1);
}

}  // namespace starling
