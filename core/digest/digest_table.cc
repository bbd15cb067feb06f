#include "core/digest/digest_table.h"

namespace starling {

namespace {

// Only the table's owner writes. It makes the version odd and then stores each word with release. A
// reader that loads a new word with acquire therefore sees an odd or later version afterwards. The
// owner reads its own writes with plain loads.
template <class Word>
void put(Word& word, Word value) {
  // Pairs with the acquire load in get().
  std::atomic_ref(word).store(value, std::memory_order_release);
}
template <class Word>
Word get(Word& word) {
  // Pairs with the release store in put().
  return std::atomic_ref(word).load(std::memory_order_acquire);
}

struct Signed {
  Symbol symbol{};
  Sign sign = Sign::in;
};

template <std::size_t count>
void accumulate_interleaved(const DigestKey& key, const std::array<Signed, count>& symbols,
                            std::span<CodedSymbol> coded_symbols) {
  struct Walker {
    CodedSymbolWalk walk;
    std::uint64_t symbol;
    std::uint32_t check;
    std::int32_t sign;
  };
  const auto walker = [&](const Signed& put) {
    const std::uint64_t hash = key.hash(put.symbol);
    return Walker{CodedSymbolWalk(hash), to_number(put.symbol), check_of(hash),
                  static_cast<std::int32_t>(put.sign)};
  };
  std::array<Walker, count> walkers = [&]<std::size_t... i>(std::index_sequence<i...>) {
    return std::array<Walker, count>{walker(symbols[i])...};
  }
  (std::make_index_sequence<count>());
  for (bool any = true; any;) {
    any = false;
    for (Walker& one : walkers) {
      if (one.walk.index() >= coded_symbols.size()) continue;
      CodedSymbol& coded = coded_symbols[one.walk.index()];
      put(coded.sum, coded.sum ^ one.symbol);
      put(coded.check, coded.check ^ one.check);
      put(coded.count, coded.count + one.sign);
      one.walk.next();
      any = true;
    }
  }
}

}  // namespace

class DigestTable::Change {
 public:
  explicit Change(DigestTable& table)
      : table_(table), version_(table.version_.load(std::memory_order_relaxed)) {
    // Visible to any reader that sees a word stored by a later put().
    table_.version_.store(version_ + 1, std::memory_order_relaxed);
  }
  // Pairs with the first acquire load in sum_coded_symbols_into().
  ~Change() { table_.version_.store(version_ + 2, std::memory_order_release); }
  Change(const Change&) = delete;
  Change& operator=(const Change&) = delete;

 private:
  DigestTable& table_;
  std::uint32_t version_;
};

DigestTable::DigestTable(Arena& arena, const DigestKey& key, std::uint32_t coded_symbols,
                         const DigestKernels& kernels, BucketLayout layout)
    : key_(key),
      kernels_(kernels),
      sums_(arena, layout),
      counts_(arena, layout),
      coded_symbols_(arena.make_zeroed<CodedSymbol>(coded_symbols)) {
  CHECK(coded_symbols <= coded_symbols_limit);
}

std::size_t DigestTable::footprint(std::uint32_t coded_symbols, BucketLayout layout) {
  Footprint sum;
  sum.add(BucketArray<std::uint64_t>::footprint(layout));
  sum.add(BucketArray<std::uint32_t>::footprint(layout));
  sum.make_zeroed<CodedSymbol>(coded_symbols);
  return sum.total();
}

inline void DigestTable::add_to_leaf(const DigestTerm& term) {
  const std::size_t bucket = to_number(bucket_of(term.symbol));
  std::uint64_t& weights = sums_.edit(bucket);
  put(weights, weights + term.weight);
  ++counts_.edit(bucket);
  const Root before = root();
  put_root({before.sum + term.weight, before.count + 1});
}

inline void DigestTable::remove_from_leaf(const DigestTerm& term) {
  const std::size_t bucket = to_number(bucket_of(term.symbol));
  DCHECK(counts_.get(bucket) > 0);
  std::uint64_t& weights = sums_.edit(bucket);
  put(weights, weights - term.weight);
  --counts_.edit(bucket);
  const Root before = root();
  put_root({before.sum - term.weight, before.count - 1});
}

void DigestTable::add(const DigestTerm& term, InCodedSymbols coded_symbols) {
  const Change change(*this);
  add_to_leaf(term);
  if (coded_symbols_.empty() || coded_symbols == InCodedSymbols::no) return;
  accumulate_interleaved<1>(key_, {{{term.symbol, Sign::in}}}, coded_symbols_);
}

void DigestTable::remove(const DigestTerm& term, InCodedSymbols coded_symbols) {
  const Change change(*this);
  remove_from_leaf(term);
  if (coded_symbols_.empty() || coded_symbols == InCodedSymbols::no) return;
  accumulate_interleaved<1>(key_, {{{term.symbol, Sign::out}}}, coded_symbols_);
}

void DigestTable::replace(const DigestTerm& before, const DigestTerm& after,
                          InCodedSymbols coded_symbols) {
  if (before == after) return;
  const Change change(*this);
  remove_from_leaf(before);
  add_to_leaf(after);
  if (coded_symbols_.empty() || coded_symbols == InCodedSymbols::no) return;
  accumulate_interleaved<2>(key_, {{{before.symbol, Sign::out}, {after.symbol, Sign::in}}},
                            coded_symbols_);
}

void DigestTable::add_all(std::span<const DigestTerm> terms) {
  const Change change(*this);
  for (const DigestTerm& term : terms) add_to_leaf(term);
  accumulate_all(terms);
}

void DigestTable::add_to_coded_symbols(std::span<const DigestTerm> terms) {
  const Change change(*this);
  accumulate_all(terms);
}

void DigestTable::accumulate_all(std::span<const DigestTerm> terms) {
  if (!coded_symbols_.empty()) kernels_.encode(key_, terms, coded_symbols_);
}

void DigestTable::drop_coded_symbols() {
  const Change change(*this);
  // A reader that already saw the complete flag finds a new version or empty coded symbols.
  coded_symbols_complete_.store(false, std::memory_order_relaxed);
  // The coded symbols of an empty table are already zero. In a new table, clearing them would also
  // fault in untouched pages.
  if (count() > 0) clear_coded_symbols();
}

void DigestTable::clear_coded_symbols() {
  for (CodedSymbol& coded : coded_symbols_) {
    put(coded.sum, std::uint64_t{0});
    put(coded.check, std::uint32_t{0});
    put(coded.count, std::int32_t{0});
  }
}

void DigestTable::clear() {
  const Change change(*this);
  for (std::size_t bucket = 0; bucket < bucket_count; ++bucket) {
    if (sums_.get(bucket) != 0) put(sums_.edit(bucket), std::uint64_t{0});
    if (counts_.get(bucket) != 0) counts_.edit(bucket) = 0;
  }
  clear_coded_symbols();
  put_root({});
}

void DigestTable::rekey(const DigestKey& key) {
  key_ = key;
  clear();
}

std::uint64_t DigestTable::sum(Bucket first, std::uint32_t buckets) const {
  std::uint64_t total = 0;
  const std::span<std::uint64_t> dense = sums_.dense();
  for (std::size_t bucket = to_number(first); bucket < to_number(first) + buckets; ++bucket) {
    total += dense.empty() ? sums_.get(bucket) : get(dense[bucket]);
  }
  return total;
}

bool DigestTable::sum_coded_symbols_into(std::uint32_t first, std::span<CodedSymbol> out,
                                         Root& sum) const {
  CHECK(first <= coded_symbols_.size() && out.size() <= coded_symbols_.size() - first);
  // Pairs with the release store in ~Change().
  const std::uint32_t version = version_.load(std::memory_order_acquire);
  for (std::size_t i = 0; i < out.size(); ++i) {
    CodedSymbol& coded = coded_symbols_[first + i];
    out[i].sum ^= get(coded.sum);
    out[i].check ^= get(coded.check);
    out[i].count += get(coded.count);
  }
  const Root here = root();
  sum.sum += here.sum;
  sum.count += here.count;
  // Ordered after the acquire loads above, which pair with put() and put_root(). If a word from a
  // later change was read, that change's odd version is visible too.
  return version % 2 == 0 && version_.load(std::memory_order_relaxed) == version;
}

}  // namespace starling
