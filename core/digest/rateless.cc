#include "core/digest/rateless.h"

#include <bit>

namespace starling {

namespace {

std::size_t found_size(std::uint32_t coded_symbols_max) {
  return 2 * std::bit_ceil(std::size_t{coded_symbols_max == 0 ? 1 : coded_symbols_max});
}

}  // namespace

void accumulate(const DigestKey& key, Symbol symbol, Sign sign, std::uint32_t first_index,
                std::span<CodedSymbol> coded_symbols) {
  const std::uint64_t hash = key.hash(symbol);
  const std::uint64_t end = std::uint64_t{first_index} + coded_symbols.size();
  for (CodedSymbolWalk walk(hash); walk.index() < end; walk.next()) {
    if (walk.index() < first_index) continue;
    CodedSymbol& coded = coded_symbols[walk.index() - first_index];
    coded.sum ^= to_number(symbol);
    coded.check ^= check_of(hash);
    coded.count += static_cast<std::int32_t>(sign);
  }
}

double estimate_difference(std::uint32_t differing, std::uint32_t buckets) {
  const double all = buckets;
  const double equal = differing < buckets ? all - differing : 0.5;
  return -all * std::log(equal / all);
}

DecoderSpace DecoderSpace::make(Arena& arena, std::uint32_t coded_symbols_max) {
  return {.coded_symbols = arena.make_zeroed<CodedSymbol>(coded_symbols_max),
          .flags = arena.make<std::uint8_t>(coded_symbols_max),
          .queue = arena.make<std::uint32_t>(coded_symbols_max),
          .differences = arena.make_zeroed<Difference>(coded_symbols_max),
          .found = arena.make<std::uint32_t>(found_size(coded_symbols_max))};
}

std::size_t DecoderSpace::footprint(std::uint32_t coded_symbols_max) {
  Footprint sum;
  sum.make_zeroed<CodedSymbol>(coded_symbols_max);
  sum.make<std::uint8_t>(coded_symbols_max);
  sum.make<std::uint32_t>(coded_symbols_max);
  sum.make_zeroed<Difference>(coded_symbols_max);
  sum.make<std::uint32_t>(found_size(coded_symbols_max));
  return sum.total();
}

void Decoder::begin(const DigestKey& key, std::span<const CodedSymbol> ours) {
  const std::span<CodedSymbol> local = begin(key, static_cast<std::uint32_t>(ours.size()));
  std::copy_n(ours.begin(), local.size(), local.begin());
}

std::span<CodedSymbol> Decoder::begin(const DigestKey& key, std::uint32_t coded_symbols) {
  key_ = &key;
  coded_symbols_max_ =
      static_cast<std::uint32_t>(std::min<std::size_t>(coded_symbols, space_.coded_symbols.size()));
  std::ranges::fill(space_.flags, std::uint8_t{0});
  std::ranges::fill(space_.found, 0U);
  received_ = first_missing_ = not_empty_ = queue_size_ = found_count_ = 0;
  contradiction_ = false;
  return space_.coded_symbols.first(coded_symbols_max_);
}

void Decoder::add_remote(std::uint32_t index, const CodedSymbol& theirs) {
  CHECK(index < coded_symbols_max_);
  if (has(index)) return;
  CodedSymbol& coded = space_.coded_symbols[index];
  coded.sum ^= theirs.sum;
  coded.check ^= theirs.check;
  coded.count -= theirs.count & 0xff;
  space_.flags[index] |= present;
  ++received_;
  while (first_missing_ < coded_symbols_max_ && has(first_missing_)) ++first_missing_;
  if (is_empty(coded)) return;
  ++not_empty_;
  enqueue_if_pure(index);
}

void Decoder::enqueue_if_pure(std::uint32_t index) {
  if (!may_be_pure(space_.coded_symbols[index]) || (space_.flags[index] & queued) != 0) return;
  space_.flags[index] |= queued;
  space_.queue[queue_size_++] = index;
}

Decoder::Progress Decoder::peel() {
  while (queue_size_ > 0 && !contradiction_) {
    const std::uint32_t index = space_.queue[--queue_size_];
    space_.flags[index] &= static_cast<std::uint8_t>(~queued);
    contradiction_ = !peel_one(index);
  }
  if (contradiction_) return Progress::failed;
  // Every source symbol maps to index 0.
  if (not_empty_ == 0 && first_missing_ > 0) return Progress::decoded;
  return received_ == coded_symbols_max_ ? Progress::failed : Progress::more;
}

bool Decoder::peel_one(std::uint32_t index) {
  const CodedSymbol pure = space_.coded_symbols[index];
  if (!may_be_pure(pure)) return true;  // changed since it was queued
  const Symbol symbol{pure.sum};
  const std::uint64_t hash = key_->hash(symbol);
  if (check_of(hash) != pure.check) return true;  // not pure: the counts add up to one by chance
  CodedSymbolWalk there(hash);
  while (there.index() < index) there.next();
  if (there.index() != index) return false;
  const bool ours = (pure.count & 0xff) == 1;
  if (!record_difference(symbol, ours ? Holder::ours : Holder::theirs)) return false;
  for (CodedSymbolWalk walk(hash); walk.index() < coded_symbols_max_; walk.next()) {
    const auto at = static_cast<std::uint32_t>(walk.index());
    CodedSymbol& coded = space_.coded_symbols[at];
    const bool counts = has(at);
    if (counts && !is_empty(coded)) --not_empty_;
    coded.sum ^= pure.sum;
    coded.check ^= pure.check;
    coded.count -= ours ? 1 : -1;
    if (!counts || is_empty(coded)) continue;
    ++not_empty_;
    enqueue_if_pure(at);
  }
  return true;
}

// Returns false if the symbol was found before, or if there would be more differences than received
// coded symbols.
bool Decoder::record_difference(Symbol symbol, Holder holder) {
  if (found_count_ == received_) return false;
  const std::size_t mask = space_.found.size() - 1;
  // Mix the bits first: a symbol's keyed bits are well distributed, but those from the name may not
  // be.
  std::size_t at = (to_number(symbol) * 0x9e3779b97f4a7c15) >> 32 & mask;
  for (; space_.found[at] != 0; at = (at + 1) & mask) {
    if (space_.differences[space_.found[at] - 1].symbol == symbol) return false;
  }
  space_.differences[found_count_++] = {symbol, holder};
  space_.found[at] = found_count_;
  return true;
}

}  // namespace starling
