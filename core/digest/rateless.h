// Rateless invertible Bloom lookup table (IBLT), from "Practical Rateless Set Reconciliation"
// (Yang, Gilad, Alizadeh; SIGCOMM 2024).
//
// A set of source symbols (Symbol, one per row) is encoded as an infinite sequence of coded
// symbols. A prefix of about 1.4 times the size of the difference suffices to decode the difference
// of two sets of any size.
//
// Each source symbol maps to index 0 and to each later index i with probability 1/(1+i/2), as
// determined by its keyed hash. A coded symbol holds the XOR of its source symbols, the XOR of
// their checksums, and their count. Subtracting the coded symbols of two sets cancels their common
// elements. A coded symbol with exactly one source symbol is "pure" and is recognized by its
// checksum. The decoder peels that source symbol from all its other coded symbols, which makes more
// of them pure. The sequence depends only on the set, so one prefix can be maintained incrementally
// and sent to any peer.
//
// The peer's coded symbols are untrusted. A source symbol is accepted only if its checksum matches,
// it maps to the index where it was found, and it was not found before. The decoder never peels
// more source symbols than it has received coded symbols.
#pragma once

#include <cmath>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/digest/symbol.h"

namespace starling {

struct CodedSymbol {
  std::uint64_t sum = 0;    // XOR of the source symbols
  std::uint32_t check = 0;  // XOR of their checksums
  std::int32_t count = 0;
  friend bool operator==(const CodedSymbol&, const CodedSymbol&) = default;
};

// Iterates over the coded-symbol indices that one source symbol maps to, in ascending order from 0.
// The indices must be identical on every machine, so this uses only operations that IEEE 754 rounds
// exactly.
class CodedSymbolWalk {
 public:
  static constexpr std::uint64_t multiplier = 0xda942042e4dd58b5;

  // `hash` is DigestKey::hash of the source symbol.
  explicit CodedSymbolWalk(std::uint64_t hash) : state_(hash | 1) {}

  std::uint64_t index() const { return index_; }
  void next() {
    state_ *= multiplier;
    // Inverse transform sampling from a uniform value in (0, 1]. The probability of skipping the
    // indices i+1 to i+k is approximately (i+1)(i+2) / ((i+k+1)(i+k+2)).
    const double uniform =
        (static_cast<double>(static_cast<std::int64_t>(state_ >> 11)) + 1) * 0x1.0p-53;
    const double gap = (static_cast<double>(static_cast<std::int64_t>(index_)) + 1.5) *
                       (1 / std::sqrt(uniform) - 1);
    index_ += static_cast<std::uint64_t>(gap) + 1;
  }

 private:
  std::uint64_t state_;
  std::uint64_t index_ = 0;
};

constexpr std::uint32_t check_of(std::uint64_t hash) {
  return static_cast<std::uint32_t>(hash);
}

enum class Sign : std::int8_t { in = 1, out = -1 };

// Adds a source symbol to, or removes it from, the coded symbols that start at `first_index`.
void accumulate(const DigestKey& key, Symbol symbol, Sign sign, std::uint32_t first_index,
                std::span<CodedSymbol> coded_symbols);

// Estimates the number of differing rows when x = `differing` of B = `buckets` buckets differ: -B
// ln(1 - x/B). If all buckets differ, x is taken as B - 0.5.
double estimate_difference(std::uint32_t differing, std::uint32_t buckets);

enum class Holder : std::uint8_t { ours, theirs };

struct Difference {
  Symbol symbol{};
  Holder holder = Holder::ours;  // the only side that has the symbol
};

// Working memory of a Decoder. The size of the first span is its capacity in coded symbols.
struct DecoderSpace {
  std::span<CodedSymbol> coded_symbols;
  std::span<std::uint8_t> flags;      // one per coded symbol
  std::span<std::uint32_t> queue;     // one per coded symbol
  std::span<Difference> differences;  // one per coded symbol
  // Hash set, zeroed. Its size is a power of two and at least twice the capacity.
  std::span<std::uint32_t> found;

  static DecoderSpace make(Arena& arena, std::uint32_t coded_symbols_max);
  static std::size_t footprint(std::uint32_t coded_symbols_max);
};

// Inline storage for a DecoderSpace, for use on the stack.
template <std::size_t coded_symbols_max>
class SmallDecoderSpace {
  static_assert((coded_symbols_max & (coded_symbols_max - 1)) == 0);

 public:
  DecoderSpace space() { return {coded_symbols_, flags_, queue_, differences_, found_}; }

 private:
  std::array<CodedSymbol, coded_symbols_max> coded_symbols_{};
  std::array<std::uint8_t, coded_symbols_max> flags_{};
  std::array<std::uint32_t, coded_symbols_max> queue_{};
  std::array<Difference, coded_symbols_max> differences_{};
  std::array<std::uint32_t, 2 * coded_symbols_max> found_{};
};

// Decodes the difference of two sets from the local coded symbols and the peer's, which may arrive
// in any order. Owned by one exchange and used on its thread. begin() resets it.
class Decoder {
 public:
  explicit Decoder(const DecoderSpace& space) : space_(space) {}

  // Starts decoding with a copy of the local coded symbols, truncated to the capacity. Later
  // changes to the table have no effect. `key` must remain valid until the last call of peel().
  void begin(const DigestKey& key, std::span<const CodedSymbol> ours);
  // Starts decoding and returns a span of the given length, truncated to the capacity. The caller
  // must fill it with the local coded symbols before calling add_remote().
  std::span<CodedSymbol> begin(const DigestKey& key, std::uint32_t coded_symbols);

  // Number of coded symbols that the decoder accepts.
  std::uint32_t coded_symbols_max() const { return coded_symbols_max_; }
  bool has(std::uint32_t index) const { return (space_.flags[index] & present) != 0; }
  std::uint32_t coded_symbols() const { return received_; }
  // Index of the first coded symbol that has not been received.
  std::uint32_t first_missing() const { return first_missing_; }

  // Adds the peer's coded symbol at `index`, which must be below coded_symbols_max(). Duplicates
  // are ignored. Only the lowest 8 bits of the count are used.
  void add_remote(std::uint32_t index, const CodedSymbol& theirs);

  enum class Progress : std::uint8_t {
    more,     // more coded symbols are needed
    decoded,  // differences() is complete
    failed,   // the coded symbols are inconsistent, or all were received and do not suffice
  };
  Progress peel();

  // Returns the differences found so far; complete once peel() has returned `decoded`. The caller
  // may sort them in place, but may then call only begin().
  std::span<Difference> differences() { return space_.differences.first(found_count_); }

 private:
  static constexpr std::uint8_t present = 1;
  static constexpr std::uint8_t queued = 2;

  static bool is_empty(const CodedSymbol& coded) {
    return coded.sum == 0 && coded.check == 0 && (coded.count & 0xff) == 0;
  }
  // Returns whether the count allows exactly one source symbol.
  static bool may_be_pure(const CodedSymbol& coded) {
    const std::int32_t count = coded.count & 0xff;
    return count == 1 || count == 0xff;
  }
  void enqueue_if_pure(std::uint32_t index);
  // Peels the coded symbol at `index` if it is pure. Returns false on a contradiction.
  bool peel_one(std::uint32_t index);
  bool record_difference(Symbol symbol, Holder holder);

  DecoderSpace space_;
  const DigestKey* key_ = nullptr;
  std::uint32_t coded_symbols_max_ = 0;
  std::uint32_t received_ = 0;
  std::uint32_t first_missing_ = 0;
  std::uint32_t not_empty_ = 0;  // number of nonempty coded symbols among those received
  std::uint32_t queue_size_ = 0;
  std::uint32_t found_count_ = 0;
  bool contradiction_ = false;
};

}  // namespace starling
