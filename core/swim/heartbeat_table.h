// HeartbeatTable: the members that a shard looks after, and how each has answered lately.
//
// A row is found by the member's slot, and by the place that the sequence numbers of its pings
// carry. Rows stay where they are while their members are followed. What is done with them is in
// rounds/heartbeat.h; who is in the list decides rounds/successors.h. Owned by a Node; one thread.
// Bound: as many rows as the constructor is told.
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

// All zero: nobody.
struct HeartbeatTarget {
  bool used = false;
  bool seen = false;     // when followers were looked for last
  bool counted = false;  // among those at its address
  bool speaks = false;   // the first at its address: what it is told all others there know as well
  bool judged = false;   // a jury sits
  bool weighed = false;  // ... that counts: single answers do not end it
  bool far = false;      // its round trips are too long for its time
  std::uint8_t beside = 0;  // of one who speaks: followers at the same address, up to `crowd`
  bool cut = false;         // the last jury reached it, and we do not
  std::uint8_t acks_while_dead = 0;  // that brought no refutation
  Slot slot{};
  NameHash hash{};    // the row may be taken by another name meanwhile
  DetectTime time{};  // none: it is told of deaths, and not watched
  Instant due{};      // when it was to be looked at
  Instant asked{};    // the last ping
  Instant unheard{};  // the first ping since the last answer
  Instant heard{};    // the last answer
  Duration round_trip{};
  Duration longest{};        // silence that ended
  std::uint32_t missed = 0;  // of the last 32 pings, the newest lowest: those without an answer
  // Of the last pings, the newest first: drawn, so that nobody answers one that he did not get.
  std::array<std::uint32_t, 4> numbers{};
  std::uint8_t sent = 0;             // pings since the last answer
  std::uint8_t failed_attempts = 0;  // quorum_probes in a row that led to nothing
  std::uint8_t voters = 0;           // of the last jury: asked,
  std::uint8_t there = 0;            // and of them, those that were there
  Instant verdict{};                 // when it was found to be gone; zero: it was not
  Instant missed_at{};               // when a jury was called on it, though it had never answered

  static constexpr std::uint8_t crowd = 8;
  bool lone() const { return speaks && beside < crowd; }
};

class HeartbeatTable {
 public:
  static constexpr std::uint32_t rows_max_max = 1u << 20;

  // `seed`: nobody else knows it.
  HeartbeatTable(Arena& arena, std::uint32_t rows_max, std::uint32_t members_max,
                 std::uint64_t seed)
      : seed_(seed),
        number_bits_(sequence_bits - static_cast<std::uint32_t>(std::bit_width(rows_max - 1))),
        rows_(arena.make_zeroed<HeartbeatTarget>(rows_max)),
        row_of_(arena.make_zeroed<std::uint32_t>(members_max)),
        speakers_(arena.make_zeroed<std::uint32_t>(speaker_places(rows_max))),
        speaking_(arena.make_zeroed<std::uint64_t>(speaking_words(rows_max))) {}
  static std::size_t footprint(std::uint32_t rows_max, std::uint32_t members_max) {
    Footprint sum;
    sum.make_zeroed<HeartbeatTarget>(rows_max);
    sum.make_zeroed<std::uint32_t>(members_max);
    sum.make_zeroed<std::uint32_t>(speaker_places(rows_max));
    sum.make_zeroed<std::uint64_t>(speaking_words(rows_max));
    return sum.total();
  }

  // Who follows us is told anew: first begin(), then follow() for each, then end().
  void begin() {
    for (HeartbeatTarget& row : rows_.first(end_)) row.seen = false;
  }
  // The member's row, with what is known of it; nullptr when the list is full.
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
  // Calls on_gone(Watched&) for each that was not told of, and forgets it.
  template <std::invocable<HeartbeatTarget&> OnGone>
  void end(OnGone&& on_gone) {
    for (std::uint32_t place = 0; place < end_; ++place) {
      HeartbeatTarget& row = rows_[place];
      if (!row.used || row.seen) continue;
      on_gone(row);
      row_of_[index_of(row.slot)] = 0;
      row = {};
      --size_;
      lowest_ = std::min(lowest_, place);
    }
    while (end_ > 0 && !rows_[end_ - 1].used) --end_;
  }

  // Notes who speaks for its address, of those that live: `lives(const Watched&)`.
  // `endpoint_of(Slot)` says where, and is only asked about them.
  template <class Lives, class EndpointOf>
  void choose_speakers(const Lives& lives, const EndpointOf& endpoint_of) {
    std::ranges::fill(speakers_, 0u);
    std::ranges::fill(speaking_, 0u);
    living_ = lone_ = addresses_ = 0;
    for (HeartbeatTarget& row : rows_.first(end_)) {
      row.counted = row.speaks = false;
      if (row.used && lives(row)) count_at_address(row, lives, endpoint_of);
    }
  }
  // The same for one that has come to live since. Nothing is taken off the counts below: until
  // speakers are chosen again they may be too high.
  template <class Lives, class EndpointOf>
  void count_at_address(HeartbeatTarget& row, const Lives& lives, const EndpointOf& endpoint_of) {
    // One place at least stays free, so that the search ends.
    if (row.counted || addresses_ + 1 == speakers_.size()) return;
    const std::uint32_t place = place_of(row);
    const std::size_t mask = speakers_.size() - 1;
    const Endpoint& at = endpoint_of(row.slot);
    std::size_t look = hash_bytes(at.address.bytes(), seed_ ^ at.port) & mask;
    // It follows a speaker that has died since, or whose row it has taken.
    const auto is_free = [&] {
      return speakers_[look] == 0 || speakers_[look] == place + 1 ||
             !lives(rows_[speakers_[look] - 1]);
    };
    while (!is_free() && !(endpoint_of(rows_[speakers_[look] - 1].slot) == at))
      look = (look + 1) & mask;
    row.counted = true;
    row.speaks = is_free();
    ++living_;
    if (row.speaks) {
      speakers_[look] = place + 1;
      speaking_[place / 64] |= std::uint64_t{1} << place % 64;
      row.beside = 0;
      ++addresses_;
      ++lone_;
    } else if (HeartbeatTarget& speaker = rows_[speakers_[look] - 1]; speaker.lone()) {
      lone_ -= ++speaker.beside == HeartbeatTarget::crowd;
    }
  }
  // The first place from `place` on whose row was chosen to speak; end() if there is none. Among
  // gateways a few of a million rows speak, and to read all takes longer than a turn may.
  std::uint32_t next_speaker(std::uint32_t place) const {
    for (; place < end_; place = (place | 63) + 1) {
      const std::uint64_t ahead = speaking_[place / 64] >> place % 64;
      if (ahead != 0)
        return std::min(end_, place + static_cast<std::uint32_t>(std::countr_zero(ahead)));
    }
    return end_;
  }
  // As they were counted: followers that live, their addresses, and those of them with only a few.
  std::uint32_t living() const { return living_; }
  std::uint32_t addresses() const { return addresses_; }
  std::uint32_t lone() const { return lone_; }

  HeartbeatTarget* find(Slot slot) {
    const std::uint32_t place = row_of_[index_of(slot)];
    return place == 0 ? nullptr : &rows_[place - 1];
  }
  const HeartbeatTarget* find(Slot slot) const {
    return const_cast<HeartbeatTable*>(this)->find(slot);
  }
  HeartbeatTarget& at(std::uint32_t place) { return rows_[place]; }
  const HeartbeatTarget& at(std::uint32_t place) const { return rows_[place]; }
  std::uint32_t place_of(const HeartbeatTarget& row) const {
    return static_cast<std::uint32_t>(&row - rows_.data());
  }
  std::uint32_t size() const { return size_; }
  std::uint32_t capacity() const { return static_cast<std::uint32_t>(rows_.size()); }
  // One past the highest place in use.
  std::uint32_t end() const { return end_; }

  // What an answer carries: whose it is, and to which ping. Other sequence numbers lack this bit.
  static constexpr std::uint32_t sequence_bits = 22;
  static constexpr std::uint32_t sequence_bit = 1u << sequence_bits;
  static bool is_answer(SequenceNumber number) { return (to_number(number) & sequence_bit) != 0; }
  std::uint32_t sequence(const HeartbeatTarget& row) const {
    return sequence_bit | place_of(row) << number_bits_ | row.numbers.front();
  }
  // Another number for the next ping, none of those that may still be answered.
  void draw_number(Rng& rng, HeartbeatTarget& row) {
    std::ranges::copy_backward(std::span(row.numbers).first(row.numbers.size() - 1),
                               row.numbers.end());
    const auto last = std::span(row.numbers).subspan(1);
    do {
      row.numbers.front() = rng.below(1u << number_bits_);
    } while (std::ranges::find(last, row.numbers.front()) != last.end());
  }
  // The row that an answer is for, nullptr if there is none; and how many pings it was sent since.
  HeartbeatTarget* asked_by(SequenceNumber answer, std::uint32_t& age) {
    const std::uint32_t bits = to_number(answer) & (sequence_bit - 1);
    const std::uint32_t place = bits >> number_bits_;
    if (place >= end_ || !rows_[place].used) return nullptr;
    HeartbeatTarget& row = rows_[place];
    const auto number = std::ranges::find(row.numbers, bits & ((1u << number_bits_) - 1));
    age = static_cast<std::uint32_t>(number - row.numbers.begin());
    return number == row.numbers.end() ? nullptr : &row;
  }

 private:
  static constexpr std::size_t speaker_places(std::uint32_t rows_max) {
    return std::bit_ceil(2 * std::size_t{rows_max});
  }
  static constexpr std::size_t speaking_words(std::uint32_t rows_max) { return rows_max / 64 + 1; }

  std::uint64_t seed_;
  std::uint32_t number_bits_;  // what the place leaves
  std::span<HeartbeatTarget> rows_;
  std::span<std::uint32_t> row_of_;    // place + 1, by slot; 0: none
  std::span<std::uint32_t> speakers_;  // place + 1, open addressing by address; 0: none
  std::span<std::uint64_t> speaking_;  // a bit for each place
  std::uint32_t size_ = 0;
  std::uint32_t end_ = 0;
  std::uint32_t living_ = 0, addresses_ = 0, lone_ = 0;
  std::uint32_t lowest_ = 0;  // all lower places are in use
};

}  // namespace starling
