// HeartbeatTable: the members that a shard sends heartbeats and urgent updates to, with their
// recent heartbeat results. They are its successors on the hash ring.
//
// A row is found by the member's slot, or by the row index in a heartbeat's sequence number. A row
// keeps its index while its member is a successor. detector/successors.h fills the table, and
// detector/heartbeat.h uses it. The capacity is fixed at construction. Owned by one shard and used
// on its thread.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <concepts>
#include <cstdint>
#include <span>

#include "core/api/options.h"
#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/rng.h"
#include "core/base/time.h"
#include "core/detector/messages.h"
#include "core/state/sequence.h"
#include "core/swim/detect_time.h"
#include "core/swim/member_table.h"
#include "wire/base/types.h"

namespace starling {

// An all-zero row is unused.
struct HeartbeatTarget {
  bool used = false;
  bool seen = false;      // included in the current rebuild
  bool counted = false;   // included in the per-address counts
  bool observer = false;  // the member sends heartbeats itself
  // This member is the representative of its address: an update sent to it reaches all members at
  // that address.
  bool represents_address = false;
  // For a representative: the other successors at its address, capped at `crowd`.
  std::uint8_t beside = 0;
  bool lost = false;  // counted as a lost observer since its last ack; see successors.h
  // While representatives are chosen: the next value of `beside`, and the address's entry + 1.
  std::uint8_t next_beside = 0;
  std::uint32_t address_entry = 0;
  Slot slot{};
  NameHash hash{};          // detects that the slot was reused for another name
  DetectTime time{};        // if empty, the member gets urgent updates but no heartbeats
  Instant returned_at{};    // when the member last returned from a failure, or zero
  bool restarts = false;    // its current silence is due to a restart, and is not measured
  bool has_exited = false;  // a liveness connection has shown an exit of the member's process
  std::uint32_t run = 0;    // from its last ack; 0 if unknown

  // The heartbeat; see heartbeat.h.
  Instant due{};             // when the timer was scheduled to fire
  Instant silent_since{};    // time of the first ping of the open heartbeat; zero if it was acked
  Instant counted_since{};   // time of the first ping that `sent` counts
  Instant pinged{};          // time of the last ping
  std::uint32_t number = 0;  // random part of the sequence number, to make acks hard to forge
  std::uint8_t sent = 0;     // pings since the last ack or local stall
  std::uint8_t acks = 0;     // heartbeats ever acked, at most 255
  std::uint8_t acks_while_dead = 0;  // acks received while it is marked dead, without a refutation

  // Quorum probes since the last ack.
  bool disarmed = false;  // no probe starts before the next direct ack
  QuorumKey probe{};      // the running probe; all zeros if there is none
  Incarnation probed_incarnation{};
  std::uint8_t failed_attempts = 0;  // probes that ended without an ack or a verdict
  Instant next_probe{};              // earliest start of the next probe
  Instant suspected_in{};            // `silent_since` of the last silence that raised a suspicion
  std::uint16_t voters = 0, voters_replied = 0;  // of the last probe
  Instant decided_at{};                          // when the member was found to be down, or zero

  // The path; see path.h.
  Instant last_ack{};
  Endpoint measured_at;  // the address that the fields of the path describe
  Duration round_trip{};
  Duration longest{};  // longest heartbeat gap that ended with an ack
  Doublings doublings;
  std::uint32_t retried = 0;  // one bit per heartbeat of the last 32 whose first ping was lost
  bool lossy = false;
  PathState broken = PathState::healthy;  // what the last probe found, until the next direct ack
  Endpoint relay;                         // if `broken` is indirect, the sender of the last ack
  PathState reported = PathState::healthy;
  Duration reported_time{};
  Instant reported_at{};

  static constexpr std::uint8_t crowd = 8;
  bool lone() const { return represents_address && beside < crowd; }
  bool shares_address() const { return counted && (!represents_address || beside > 0); }
  bool probing() const { return probe.requested != Instant{}; }
};

// Whether the row's slot still holds the row's member.
inline bool is_current(const MemberTable& members, const HeartbeatTarget& row) {
  return members.occupied(row.slot) && members.hash(row.slot) == row.hash;
}

class HeartbeatTable {
 public:
  // Leaves two bits of a sequence number: one for the random number and one that marks a retry.
  static_assert(CapacityOptions::heartbeat_targets_upper <= heartbeat_sequence_bit / 4);

  // `seed` keys the address hash and must be secret.
  HeartbeatTable(Arena& arena, std::uint32_t rows_max, std::uint32_t members_max,
                 std::uint64_t seed)
      : seed_(seed),
        number_bits_(static_cast<std::uint32_t>(std::countr_zero(heartbeat_sequence_bit) -
                                                std::bit_width(rows_max - 1))),
        rows_(arena.make_zeroed<HeartbeatTarget>(rows_max)),
        row_of_(arena.make_zeroed<std::uint32_t>(members_max)),
        representatives_(arena.make_zeroed<std::uint32_t>(representative_entries(rows_max))),
        representative_bits_(arena.make_zeroed<std::uint64_t>(representative_words(rows_max))) {}
  static std::size_t footprint(std::uint32_t rows_max, std::uint32_t members_max) {
    Footprint sum;
    sum.make_zeroed<HeartbeatTarget>(rows_max);
    sum.make_zeroed<std::uint32_t>(members_max);
    sum.make_zeroed<std::uint32_t>(representative_entries(rows_max));
    sum.make_zeroed<std::uint64_t>(representative_words(rows_max));
    return sum.total();
  }

  // Returns the member's row, creating it if necessary, or nullptr if the table is full.
  HeartbeatTarget* follow(Slot slot, NameHash hash) {
    HeartbeatTarget* row = find(slot);
    if (row == nullptr) {
      if (size_ == rows_.size()) return nullptr;
      while (rows_[lowest_].used) ++lowest_;
      row = &rows_[lowest_];
      end_ = std::max(end_, lowest_ + 1);
      row_of_[index_of(slot)] = lowest_ + 1;
      ++size_;
    }
    if (!row->used || row->hash != hash) *row = {.used = true, .slot = slot, .hash = hash};
    row->seen = true;
    return row;
  }
  void remove(HeartbeatTarget& row) {
    set_representative(row, false);
    row_of_[index_of(row.slot)] = 0;
    row = {};
    --size_;
    lowest_ = std::min(lowest_, index_of_row(row));
    while (end_ > 0 && !rows_[end_ - 1].used) --end_;
  }

  // To choose one live member to represent each address, call begin_choice(), nominate() for each
  // row, appoint() for each row, and end_choice(). No row may be removed after its nomination. An
  // address keeps its representative until the next one is appointed.
  void begin_choice() {
    std::ranges::fill(representatives_, 0u);
    next_counts_ = {};
  }
  // `endpoint_of` takes a HeartbeatTarget. It returns a pointer to the member's address, or nullptr
  // unless the member is live.
  template <class EndpointOf>
  void nominate(HeartbeatTarget& row, const EndpointOf& endpoint_of) {
    row.next_beside = 0;
    const Endpoint* const at = endpoint_of(row);
    if (at == nullptr) return;
    const std::size_t mask = representatives_.size() - 1;
    std::size_t probe = hash_bytes(at->address.bytes(), seed_ ^ at->port) & mask;
    for (; representatives_[probe] != 0; probe = (probe + 1) & mask) {
      const Endpoint* const other = endpoint_of(rows_[representatives_[probe] - 1]);
      if (other != nullptr && *other == *at) break;
    }
    row.address_entry = static_cast<std::uint32_t>(probe + 1);
    if (representatives_[probe] != 0) {
      HeartbeatTarget& best = rows_[representatives_[probe] - 1];
      if (best.next_beside < HeartbeatTarget::crowd) ++best.next_beside;
      if (preference(row) <= preference(best)) return;
      row.next_beside = best.next_beside;
    }
    representatives_[probe] = index_of_row(row) + 1;
  }
  void appoint(HeartbeatTarget& row) {
    set_representative(row, false);
    row.counted = row.address_entry != 0;
    if (!row.counted) return;
    HeartbeatTarget& best = rows_[representatives_[row.address_entry - 1] - 1];
    set_representative(best, true);
    best.beside = best.next_beside;
    row.address_entry = 0;
    ++next_counts_.living;
    next_counts_.addresses += row.represents_address;
    next_counts_.lone += row.lone();
  }
  void end_choice() { counts_ = next_counts_; }
  // Returns the first representative at or after `index`, or end(). A bitmap avoids scanning the
  // rows: with gateways, only a few of them are representatives.
  std::uint32_t next_representative(std::uint32_t index) const {
    for (; index < end_; index = (index | 63) + 1) {
      const std::uint64_t ahead = representative_bits_[index / 64] >> index % 64;
      if (ahead != 0)
        return std::min(end_, index + static_cast<std::uint32_t>(std::countr_zero(ahead)));
    }
    return end_;
  }
  // The numbers of live successors, of their distinct addresses, and of those addresses that have
  // at most `crowd` successors.
  std::uint32_t living() const { return counts_.living; }
  std::uint32_t addresses() const { return counts_.addresses; }
  std::uint32_t lone() const { return counts_.lone; }

  HeartbeatTarget* find(Slot slot) {
    const std::uint32_t index = row_of_[index_of(slot)];
    return index == 0 ? nullptr : &rows_[index - 1];
  }
  const HeartbeatTarget* find(Slot slot) const {
    return const_cast<HeartbeatTable*>(this)->find(slot);
  }
  // Returns the row of the member with this name hash, or nullptr.
  HeartbeatTarget* find(const MemberTable& members, NameHash member) {
    const std::optional<Slot> slot = members.find(member);
    HeartbeatTarget* const row = slot ? find(*slot) : nullptr;
    return row != nullptr && row->hash == member ? row : nullptr;
  }
  HeartbeatTarget& at(std::uint32_t index) { return rows_[index]; }
  const HeartbeatTarget& at(std::uint32_t index) const { return rows_[index]; }
  std::uint32_t index_of_row(const HeartbeatTarget& row) const {
    return static_cast<std::uint32_t>(&row - rows_.data());
  }
  std::uint32_t size() const { return size_; }
  std::uint32_t capacity() const { return static_cast<std::uint32_t>(rows_.size()); }
  // One past the highest index in use.
  std::uint32_t end() const { return end_; }

  // A heartbeat's sequence number consists of heartbeat_sequence_bit, the row index, a random
  // number, and a lowest bit that is set in retries. All retries have the same sequence number, so
  // an ack is recognized however late it arrives.
  static bool is_ack(SequenceNumber number) {
    return (to_number(number) & heartbeat_sequence_bit) != 0;
  }
  static bool is_retry(SequenceNumber number) { return (to_number(number) & 1) != 0; }
  std::uint32_t sequence(const HeartbeatTarget& row, bool retry) const {
    return heartbeat_sequence_bit | index_of_row(row) << number_bits_ | row.number << 1 | retry;
  }
  // Picks the random number of a new heartbeat, distinct from that of the previous one.
  void pick_number(Rng& rng, HeartbeatTarget& row) const {
    const std::uint32_t numbers = 1u << (number_bits_ - 1);
    row.number = (row.number + 1 + rng.below(numbers - 1)) % numbers;
  }
  // Returns the row whose latest heartbeat the ack belongs to, or nullptr.
  HeartbeatTarget* row_for_ack(SequenceNumber ack) {
    const std::uint32_t bits = to_number(ack) & (heartbeat_sequence_bit - 1);
    const std::uint32_t index = bits >> number_bits_;
    if (index >= end_ || !rows_[index].used) return nullptr;
    return rows_[index].number == (bits & ((1u << number_bits_) - 1)) >> 1 ? &rows_[index]
                                                                           : nullptr;
  }

 private:
  struct Counts {
    std::uint32_t living = 0, addresses = 0, lone = 0;
  };

  // A member with an enforced detection time is preferred, because only such a representative gets
  // a liveness connection, and among those an observer.
  static int preference(const HeartbeatTarget& row) {
    return row.time.is_enforced() ? 1 + row.observer : 0;
  }
  void set_representative(HeartbeatTarget& row, bool represents) {
    row.represents_address = represents;
    std::uint64_t& word = representative_bits_[index_of_row(row) / 64];
    const std::uint64_t bit = std::uint64_t{1} << index_of_row(row) % 64;
    word = represents ? word | bit : word & ~bit;
  }
  static constexpr std::size_t representative_entries(std::uint32_t rows_max) {
    return std::bit_ceil(2 * std::size_t{rows_max});
  }
  static constexpr std::size_t representative_words(std::uint32_t rows_max) {
    return rows_max / 64 + 1;
  }

  std::uint64_t seed_;
  std::uint32_t number_bits_;  // the sequence bits not used by the row index
  std::span<HeartbeatTarget> rows_;
  std::span<std::uint32_t> row_of_;           // index + 1, by slot; 0 means none
  std::span<std::uint32_t> representatives_;  // index + 1, open addressing by address; 0 means none
  std::span<std::uint64_t> representative_bits_;  // one bit per row, set for representatives
  std::uint32_t size_ = 0;
  std::uint32_t end_ = 0;
  Counts counts_, next_counts_;
  std::uint32_t lowest_ = 0;  // all lower indexes are in use
};

}  // namespace starling
