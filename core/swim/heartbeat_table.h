// HeartbeatTable: the members that a shard sends heartbeats and urgent updates to, with their
// recent heartbeat results. They are its successors on the hash ring.
//
// A row is found by the member's slot, or by the row index in a heartbeat's sequence number. A row
// keeps its index while its member is a successor. rounds/successors.h fills the table, and
// rounds/heartbeat.h uses it. The capacity is fixed at construction. Owned by one shard and used on
// its thread.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <concepts>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/rng.h"
#include "core/base/time.h"
#include "core/swim/detect_time.h"
#include "core/swim/slot.h"
#include "wire/base/types.h"

namespace starling {

// An all-zero row is unused.
struct HeartbeatTarget {
  bool used = false;
  bool seen = false;     // included in the current rebuild
  bool counted = false;  // included in the per-address counts
  // This member is the representative of its address: an update sent to it reaches all members at
  // that address.
  bool represents_address = false;
  bool quorum_running = false;  // a quorum probe is running
  bool weighed = false;         // that quorum probe counts acks, so one ack does not end it
  bool far = false;             // the round-trip time is too long for the detection time
  // For a representative: the other successors at its address, capped at `crowd`.
  std::uint8_t beside = 0;
  bool cut = false;                  // the last quorum probe reached it; direct pings do not
  std::uint8_t acks_while_dead = 0;  // acks received while it is marked dead, without a refutation
  Slot slot{};
  NameHash hash{};          // detects that the slot was reused for another name
  DetectTime time{};        // if empty, the member gets urgent updates but no heartbeats
  Instant due{};            // when the timer was scheduled to fire
  Instant asked{};          // time of the last ping
  Instant unacked_since{};  // time of the first ping since the last ack
  Instant last_ack{};       // time of the last ack
  Duration round_trip{};
  Duration longest{};        // longest heartbeat gap that ended with an ack
  std::uint32_t missed = 0;  // one bit per unacked ping of the last 32; bit 0 is the newest
  // Sequence numbers of the last pings, newest first. They are random, to make acks hard to forge.
  std::array<std::uint32_t, 4> numbers{};
  std::uint8_t sent = 0;  // pings since the last ack
  // quorum probes since the last ack that did not declare it dead; at most 4
  std::uint8_t failed_attempts = 0;
  std::uint8_t voters = 0;  // voters asked in the last quorum probe
  std::uint8_t there = 0;   // voters that responded
  Instant decided_at{};     // when the member was found to be down, or zero
  Instant missed_at{};      // start of the last quorum probe for a member that has not acked yet

  static constexpr std::uint8_t crowd = 8;
  bool lone() const { return represents_address && beside < crowd; }
};

class HeartbeatTable {
 public:
  static constexpr std::uint32_t rows_max_max = 1u << 20;

  // `seed` keys the address hash and must be secret.
  HeartbeatTable(Arena& arena, std::uint32_t rows_max, std::uint32_t members_max,
                 std::uint64_t seed)
      : seed_(seed),
        number_bits_(sequence_bits - static_cast<std::uint32_t>(std::bit_width(rows_max - 1))),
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

  // To rebuild the table, call begin(), then follow() for each successor, then end().
  void begin() {
    for (HeartbeatTarget& row : rows_.first(end_)) row.seen = false;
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
  // Removes each row not passed to follow() since begin(), after calling on_gone on it.
  template <std::invocable<HeartbeatTarget&> OnGone>
  void end(OnGone&& on_gone) {
    for (std::uint32_t index = 0; index < end_; ++index) {
      HeartbeatTarget& row = rows_[index];
      if (!row.used || row.seen) continue;
      on_gone(row);
      row_of_[index_of(row.slot)] = 0;
      row = {};
      --size_;
      lowest_ = std::min(lowest_, index);
    }
    while (end_ > 0 && !rows_[end_ - 1].used) --end_;
  }

  // Chooses one live member to represent each address. `is_live` takes a HeartbeatTarget.
  // `endpoint_of` takes a Slot and is called only for live members.
  template <class IsLive, class EndpointOf>
  void choose_representatives(const IsLive& is_live, const EndpointOf& endpoint_of) {
    std::ranges::fill(representatives_, 0u);
    std::ranges::fill(representative_bits_, 0u);
    living_ = lone_ = addresses_ = 0;
    for (HeartbeatTarget& row : rows_.first(end_)) {
      row.counted = row.represents_address = false;
      if (row.used && is_live(row)) count_at_address(row, is_live, endpoint_of);
    }
  }
  // Counts a member that has become live since choose_representatives. The counts are never
  // decremented, so they may be too high until the next choose_representatives.
  template <class IsLive, class EndpointOf>
  void count_at_address(HeartbeatTarget& row, const IsLive& is_live,
                        const EndpointOf& endpoint_of) {
    // Keep at least one entry free, so that linear probing terminates.
    if (row.counted || addresses_ + 1 == representatives_.size()) return;
    const std::uint32_t index = index_of_row(row);
    const std::size_t mask = representatives_.size() - 1;
    const Endpoint& at = endpoint_of(row.slot);
    std::size_t probe = hash_bytes(at.address.bytes(), seed_ ^ at.port) & mask;
    // An entry is also free if its representative is no longer live, or if it refers to this
    // member's row, which a previous member may have used.
    const auto is_free = [&] {
      return representatives_[probe] == 0 || representatives_[probe] == index + 1 ||
             !is_live(rows_[representatives_[probe] - 1]);
    };
    while (!is_free() && !(endpoint_of(rows_[representatives_[probe] - 1].slot) == at))
      probe = (probe + 1) & mask;
    row.counted = true;
    row.represents_address = is_free();
    ++living_;
    if (row.represents_address) {
      representatives_[probe] = index + 1;
      representative_bits_[index / 64] |= std::uint64_t{1} << index % 64;
      row.beside = 0;
      ++addresses_;
      ++lone_;
    } else if (HeartbeatTarget& successor = rows_[representatives_[probe] - 1]; successor.lone()) {
      lone_ -= ++successor.beside == HeartbeatTarget::crowd;
    }
  }
  // Returns the first representative at or after `index`, or end(). A bitmap avoids scanning the
  // rows: with gateways, only a few of a million rows are representatives.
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
  std::uint32_t living() const { return living_; }
  std::uint32_t addresses() const { return addresses_; }
  std::uint32_t lone() const { return lone_; }

  HeartbeatTarget* find(Slot slot) {
    const std::uint32_t index = row_of_[index_of(slot)];
    return index == 0 ? nullptr : &rows_[index - 1];
  }
  const HeartbeatTarget* find(Slot slot) const {
    return const_cast<HeartbeatTable*>(this)->find(slot);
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

  // A heartbeat's sequence number consists of sequence_bit, the row index and a random number. No
  // other ping has sequence_bit set.
  static constexpr std::uint32_t sequence_bits = 22;
  static constexpr std::uint32_t sequence_bit = 1u << sequence_bits;
  static bool is_answer(SequenceNumber number) { return (to_number(number) & sequence_bit) != 0; }
  std::uint32_t sequence(const HeartbeatTarget& row) const {
    return sequence_bit | index_of_row(row) << number_bits_ | row.numbers.front();
  }
  // Picks a random number for the next ping, distinct from those that can still be acked.
  void pick_sequence_number(Rng& rng, HeartbeatTarget& row) {
    std::ranges::copy_backward(std::span(row.numbers).first(row.numbers.size() - 1),
                               row.numbers.end());
    const auto last = std::span(row.numbers).subspan(1);
    do {
      row.numbers.front() = rng.below(1u << number_bits_);
    } while (std::ranges::find(last, row.numbers.front()) != last.end());
  }
  // Returns the row that an ack belongs to, or nullptr. Sets `age` to the number of pings sent
  // since the acked one.
  HeartbeatTarget* row_for_ack(SequenceNumber answer, std::uint32_t& age) {
    const std::uint32_t bits = to_number(answer) & (sequence_bit - 1);
    const std::uint32_t index = bits >> number_bits_;
    if (index >= end_ || !rows_[index].used) return nullptr;
    HeartbeatTarget& row = rows_[index];
    const auto number = std::ranges::find(row.numbers, bits & ((1u << number_bits_) - 1));
    age = static_cast<std::uint32_t>(number - row.numbers.begin());
    return number == row.numbers.end() ? nullptr : &row;
  }

 private:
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
  std::uint32_t living_ = 0, addresses_ = 0, lone_ = 0;
  std::uint32_t lowest_ = 0;  // all lower indexes are in use
};

}  // namespace starling
