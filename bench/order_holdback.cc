// Measures the CPU time of the hold-back queue and of the sequencer's tokens.
#include "order/holdback_queue.h"

#include <array>
#include <cstdio>
#include <memory>
#include <numeric>

#include <openssl/evp.h>

#include "bench/order_bench.h"
#include "order/token.h"

namespace starling::bench {
namespace {

using order::HoldbackQueue;
using order::TokenKeys;

constexpr std::size_t holdback_events = 100'000;
constexpr std::size_t senders = 64;
// Number of consecutive events of a chain that arrive in reverse. All but one are held back.
constexpr std::size_t swapped = 16;
constexpr std::uint64_t first_hlc = 1'700'000'000'000'000;
constexpr std::uint64_t hlc_step = 1'000;

constexpr Hlc hlc_of_event(std::size_t event) {
  return Hlc{first_hlc + event * hlc_step};
}

// Stands in for a member's subscribers.
class CountingReader final : public HoldbackQueue::Reader {
 public:
  void on_event(const order::OrderedEvent& event) override {
    ++events_;
    bytes_ += event.payload.size();
  }
  void on_gap(const order::Gap&) override { ++gaps_; }
  bool has_all() const { return events_ == holdback_events && gaps_ == 0 && bytes_ > 0; }

 private:
  std::size_t events_ = 0, bytes_ = 0, gaps_ = 0;
};

// Returns the stamps of events that 64 senders publish round-robin, each after delivering the
// previous event.
std::vector<std::vector<std::byte>> stamps_in(Order order) {
  const std::size_t chains = order == Order::total ? 1 : senders;
  constexpr std::array<std::byte, order::token_bytes> token{};
  std::vector<std::vector<std::byte>> all;
  ChainId last_chain{};
  for (std::size_t i = 0; i < holdback_events; ++i) {
    const std::string sender = "sender-" + std::to_string(i % senders);
    Stamp stamp{.order = order,
                .topic = "bench",
                .sender = sender,
                .hlc = hlc_of_event(i),
                .before = i < chains ? Hlc{} : hlc_of_event(i - chains),
                .first = hlc_of_event(i % chains),
                .submitted = hlc_of_event(i),
                .token = token};
    if (order == Order::causal && i > 0) {
      stamp.named[stamp.named_count++] = {last_chain, hlc_of_event(i - 1)};
    }
    last_chain = order::chain_of(stamp);
    std::array<std::byte, stamp_bytes_max> buffer;
    Writer out(buffer);
    encode_stamp(stamp, out);
    CHECK(out.ok());
    all.emplace_back(out.written().begin(), out.written().end());
  }
  return all;
}

// Returns an arrival order in which each run of `part` events is reversed.
std::vector<std::size_t> reversed_runs(std::size_t part) {
  std::vector<std::size_t> all(holdback_events);
  std::iota(all.begin(), all.end(), 0u);
  for (std::size_t i = 0; i < holdback_events; i += part) {
    std::reverse(all.begin() + static_cast<std::ptrdiff_t>(i),
                 all.begin() + static_cast<std::ptrdiff_t>(std::min(i + part, holdback_events)));
  }
  return all;
}

}  // namespace

void bench_holdback(const OrderBenchOptions& options) {
  const std::string payload(256, 'x');
  std::printf("\ndelivering one event, CPU ns, medians of %d rounds\n", options.rounds);
  std::printf("  %-10s %14s %10s %10s\n", "", "unordered", "in order", "held back");
  for (const Order order : {Order::fifo, Order::causal, Order::total}) {
    const auto stamps = stamps_in(order);
    const auto in_order = reversed_runs(1);
    const auto backwards = reversed_runs(swapped * (order == Order::total ? 1 : senders));
    const auto event_at = [&](std::size_t i) {
      const auto stamp = decode_stamp(stamps[i]);
      CHECK(stamp);
      return order::OrderedEvent{
          .raw_stamp = stamps[i], .stamp = *stamp, .name = "event", .payload = as_bytes(payload)};
    };
    const auto through_holdback = [&](const std::vector<std::size_t>& arrivals) {
      CountingReader reader;
      HoldbackQueue holdback({}, reader);
      // Join far enough in the past that the queue expects every event.
      holdback.joined(Hlc{first_hlc - 3 * order::hlc_lead_max});
      const double ns = core_ns(holdback_events, [&](std::size_t i) {
        holdback.take(Instant{}, hlc_of_event(i), event_at(arrivals[i]));
      });
      CHECK(reader.has_all());
      return ns;
    };
    RoundResults results;
    for (int round = 0; round < options.rounds; ++round) {
      CountingReader reader;
      // forces a virtual call, as in the hold-back queue
      HoldbackQueue::Reader* volatile user = &reader;
      results.add("plain",
                  core_ns(holdback_events, [&](std::size_t i) { user->on_event(event_at(i)); }));
      CHECK(reader.has_all());
      results.add("in order", through_holdback(in_order));
      results.add("held", through_holdback(backwards));
    }
    std::printf("  %-10s %14.0f %10.0f %10.0f\n", std::string(to_text(order)).c_str(),
                results.median("plain"), results.median("in order"), results.median("held"));
  }
}

void bench_tokens(const OrderBenchOptions& options) {
  const std::string payload(256, 'x');
  Stamp stamp{.order = Order::total, .topic = "bench", .sender = "p1", .hlc = Hlc{2}};
  TokenKeys shared, signing;
  const order::SigningKey key = order::SigningKey::generate();
  const std::array<Bytes, 1> open_keys{key.open};
  CHECK(signing.sign_with(key.secret) && signing.trust(open_keys));

  RoundResults results;
  const auto measure = [&](const std::string& name, TokenKeys& keys, std::size_t times) {
    order::Token token;
    results.add(name + " made", core_ns(times, [&](std::size_t i) {
                  stamp.submitted = Hlc{i};
                  token = keys.make(stamp, "event", as_bytes(payload));
                }));
    stamp.key = token.key;
    stamp.token = token.view();
    results.add(name + " checked", core_ns(times, [&](std::size_t) {
                  CHECK(keys.check(stamp, "event", as_bytes(payload)));
                }));
    stamp.token = {};
  };
  const std::unique_ptr<EVP_MD, void (*)(EVP_MD*)> sha(EVP_MD_fetch(nullptr, "SHA256", nullptr),
                                                       EVP_MD_free);
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hash(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  for (int round = 0; round < options.rounds; ++round) {
    results.add("hash", core_ns(holdback_events, [&](std::size_t) {
                  std::array<unsigned char, EVP_MAX_MD_SIZE> sum;
                  CHECK(EVP_DigestInit_ex2(hash.get(), sha.get(), nullptr) == 1);
                  CHECK(EVP_DigestUpdate(hash.get(), payload.data(), payload.size()) == 1);
                  CHECK(EVP_DigestFinal_ex(hash.get(), sum.data(), nullptr) == 1);
                }));
    measure("token", shared, holdback_events);
    measure("signature", signing, holdback_events / 100);
  }
  std::printf("\nproofs for an event of 256 bytes, medians of %d rounds\n", options.rounds);
  std::printf("  %-28s %8.2f us CPU\n", "SHA-256 baseline", results.median("hash") / 1'000);
  for (const char* const name :
       {"token made", "token checked", "signature made", "signature checked"}) {
    std::printf("  %-28s %8.2f us CPU, %.1f times the baseline\n", name,
                results.median(name) / 1'000, results.ratio(name, "hash"));
  }
}

}  // namespace starling::bench
