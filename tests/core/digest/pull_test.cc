#include "core/digest/pull.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>

#include "core/base/rng.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

// A grow-only set of pairs of a key and a term.
struct PairSet final : PulledSet {
  std::set<std::pair<std::uint64_t, std::uint64_t>> pairs;

  void add_random(std::size_t count, std::uint64_t seed, std::uint64_t key_mask = UINT64_MAX) {
    for (Rng rng(seed); count > 0; --count) {
      const std::uint64_t key = rng.next() & key_mask;
      pairs.emplace(key, term_from_hash(rng.next()));
    }
  }
  auto in(KeyRange range) const {
    return std::ranges::subrange(pairs.lower_bound({range.first, 0}),
                                 pairs.upper_bound({range.last, UINT64_MAX}));
  }
  std::uint32_t size() const override { return static_cast<std::uint32_t>(pairs.size()); }
  RangeSums sums(const SumsRequest& request) const override {
    RangeSums result{};
    for (const auto& [key, term] : in(request.range())) result[request.part_of(key)] += term;
    return result;
  }
  std::size_t list(KeyRange range, std::span<Known> out) const override {
    std::size_t count = 0;
    for (const auto& [key, term] : in(range)) {
      if (count == out.size()) break;
      out[count++] = {key, term};
    }
    return count;
  }
  bool merge(Bytes entries) override {
    for (Reader reader(entries); reader.left() > 0;) {
      const std::uint64_t key = reader.u64();
      pairs.emplace(key, reader.u64());
    }
    return true;
  }
};

// Clients that pull from one server, whose queue holds 256 requests.
class PullTest : public testing::Test {
 protected:
  struct Client {
    PairSet set;
    Pull pull;
    Instant wakeup{};
  };
  using Delivery = std::function<void(Client&, std::uint32_t id)>;

  Delivery serve(const SumsRequest& request) {
    SumsResponse response{server.sums(request)};
    if (lies) std::ranges::generate(response.sums, [this] { return rng.next(); });
    return
        [=, this](Client& to, std::uint32_t id) { to.pull.on_response(now, id, response, to.set); };
  }
  Delivery serve(const PageRequest& request) {
    std::vector<std::byte> page(16 * page_entries);
    Writer out(page);
    std::uint64_t next = lies ? 1 : request.range.last + 1;
    for (const auto& [key, term] : server.in(request.range)) {
      if (request.knows(key, fingerprint_of(term))) continue;
      if (out.space() == 0) {
        next = key;
        break;
      }
      out.u64(key);
      out.u64(term);
    }
    page.resize(out.size());
    return [=, this](Client& to, std::uint32_t id) {
      to.pull.on_response(now, id, PageResponse{next, page}, to.set);
    };
  }
  void send(Client& from) {
    while (const auto request = from.pull.next_request(now, from.set)) {
      ++requests;
      if (rng.chance(loss) || busy_until > now + 256 * service_time || rng.chance(loss)) continue;
      busy_until = std::max(busy_until, now) + service_time;
      const Delivery deliver =
          std::visit([this](const auto& body) { return serve(body); }, request->body);
      tasks.emplace(busy_until + round_trip, [=, this, &from, id = request->id] {
        for (int copy = 0; copy < 2; ++copy) deliver(from, id);
        send(from);
      });
    }
    if (from.pull.running() &&
        std::exchange(from.wakeup, from.pull.next_due()) != from.pull.next_due())
      tasks.emplace(from.wakeup, [this, &from] { send(from); });
  }
  void run(std::span<Client> clients, KeyRange scope = {}) {
    for (Client& each : clients) {
      each.pull.begin(now, {.scope = scope, .peer_entries = server.size()}, each.set);
      send(each);
    }
    while (!tasks.empty()) {
      const auto task = tasks.extract(tasks.begin());
      now = task.key();
      task.mapped()();
    }
  }
  Pull::State run(KeyRange scope = {}) {
    run(std::span(&client, 1), scope);
    return client.pull.state();
  }

  PairSet server;
  Client client;
  double loss = 0;
  Duration round_trip = 2ms, service_time = 10us;
  std::size_t page_entries = 40, requests = 0;
  bool lies = false;
  Rng rng{1};
  Instant now{}, busy_until{};
  std::multimap<Instant, std::function<void()>> tasks;
};

TEST_F(PullTest, CompletesWithHeavyLossAndLongDelay) {
  server.add_random(10'000, 1);
  loss = 0.3;
  for (const Duration each : {2ms, 600ms}) {
    round_trip = each;
    client.set.pairs.clear();
    ASSERT_EQ(run(), Pull::State::completed) << each.count();
    EXPECT_TRUE(client.set.pairs == server.pairs);
  }
}

TEST_F(PullTest, FetchesExactlyTheMissingEntriesOfItsScope) {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    const std::uint64_t mask = UINT64_MAX >> rng.below(48), middle = rng.next() & mask;
    const KeyRange scope = seed % 2 == 0 ? KeyRange{0, middle} : KeyRange{middle, UINT64_MAX};
    server.pairs.clear();
    server.add_random(rng.below(1U << rng.below(12)), seed, mask);
    client.set = server;
    for (PairSet* set : {&server, &client.set})
      set->add_random(rng.below(1U << rng.below(12)), rng.next(), mask);
    auto expected = client.set.pairs;
    expected.insert(server.in(scope).begin(), server.in(scope).end());
    ASSERT_EQ(run(scope), Pull::State::completed) << seed;
    ASSERT_TRUE(client.set.pairs == expected) << seed;
  }
}

TEST_F(PullTest, FetchesCollidingKeysThatFillSeveralPages) {
  page_entries = 1;
  for (const std::uint64_t key : {std::uint64_t{5}, UINT64_MAX, std::uint64_t{5}, UINT64_MAX})
    server.pairs.emplace(key, term_from_hash(rng.next()));
  ASSERT_EQ(run(), Pull::State::completed);
  EXPECT_TRUE(client.set.pairs == server.pairs);
}

TEST_F(PullTest, ThousandClientsOfOneServerComplete) {
  server.add_random(600, 1);
  std::vector<Client> clients(1'000);
  run(clients);
  for (const Client& each : clients) ASSERT_EQ(each.set.size(), server.size());
}

TEST_F(PullTest, LyingPeerCostsBoundedRequestsAndTime) {
  lies = true;
  for (const std::uint32_t entries : {0, 1'000}) {
    requests = 0;
    client.set.add_random(entries, 1);
    EXPECT_EQ(run(), Pull::State::exhausted);
    EXPECT_LE(requests, Pull::requests_base + 2 * entries);
  }
  round_trip = 2s;
  const Instant began = now;
  EXPECT_EQ(run(), Pull::State::exhausted);
  EXPECT_LT(now - began, Pull::time_max + 5s);
}

TEST_F(PullTest, SilentPeerEndsThePull) {
  loss = 1;
  EXPECT_EQ(run(), Pull::State::silent);
  EXPECT_LT(now - Instant{}, Pull::silence_max + 1s);
  EXPECT_LT(requests, 30U);
}

}  // namespace
}  // namespace starling
