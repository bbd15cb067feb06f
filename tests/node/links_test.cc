// The cases of bench/links/run, and those of narrow and blocked paths, in virtual time.
#include "node/member/log/trace_log.h"
#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

// Two zones, and a link between them. The last node is in the far zone.
struct TwoZones {
  struct Setup {
    std::size_t near = 1, far = 1;
    Duration round_trip = 20ms, jitter = {};  // jitter reorders packets
    std::uint32_t shards = 1;
    int near_packet_size = 0;
    std::string detect = "1s";
    std::uint64_t seed = 1;
  };
  explicit TwoZones(const Setup& setup)
      : near(setup.near),
        world({.seed = setup.seed,
               .nodes = near + setup.far,
               .latency = {.sampler = [=, this](sim::NodeId from, sim::NodeId to,
                                                sim::Random& random) -> Duration {
                 if (is_far(from) == is_far(to)) return 100us;
                 return added_delay + setup.round_trip / 2 - setup.jitter +
                        random.between(0ms, 2 * setup.jitter);
               }},
               .shards = setup.shards,
               .log_store_bytes = setup.far == 0 ? 1u << 20 : 32u << 20,
               .stats_interval = {},
               .checked = false}) {
    for (const sim::NodeId id : world.all_nodes()) {
      Options options{.zone = is_far(id) ? "far" : "near", .detect = setup.detect};
      options.retry_join = {"n000"};
      options.packet_size = is_far(id) ? 0 : setup.near_packet_size;
      hosts.push_back(&world.start(id, {.options = options}));
      hosts.back()->event_hook = [this, id](const Event& event) {
        const auto* const row = event.as<events::Member>();
        failures += row != nullptr && row->change == MemberEventKind::failed;
        const auto* const trace = event.as<events::Trace>();
        if (trace != nullptr &&
            (trace->kind == TraceKind::transfer_stalled || trace->kind == TraceKind::path_narrow))
          warnings += member::trace_line(*trace, "").text;
        const auto* const query = event.as<events::Query>();
        queries += query != nullptr;
        if (query != nullptr && !response.empty()) {
          member::Member& member = hosts[index_of(id)]->member();
          member.commands().send(commands::Respond{query->number, member.name(), response}, {});
        }
        delivered += id == hosts.back()->id() && event.as<events::User>() != nullptr;
      };
    }
    run_for(20s);
  }
  bool is_far(sim::NodeId id) const { return index_of(id) >= near; }
  void run_for(Duration time) { world.run_until(world.now() + time); }
  void limit(sim::Bottleneck link) {
    for (const bool outward : {true, false}) {
      link.carries = [=, this](sim::NodeId from, sim::NodeId to) {
        return is_far(from) != outward && is_far(to) == outward;
      };
      world.network().add_bottleneck(link);
    }
  }
  // Sends events of 1 KB from the near nodes in turn. Returns how many arrive per second meanwhile.
  std::size_t load(std::size_t per_second, std::size_t seconds) {
    const std::string payload(1'000, 'x');
    const std::size_t before = delivered;
    for (std::size_t tick = 0; tick < 100 * seconds; ++tick, run_for(10ms)) {
      member::CommandQueue& commands = hosts[tick % senders]->member().commands();
      for (std::size_t i = 0; i < per_second / 100; ++i)
        commands.send(commands::UserEvent{.name = "e", .payload = as_bytes(payload)}, {});
    }
    return (delivered - before) / seconds;
  }

  const std::size_t near;
  std::size_t delivered = 0, failures = 0, queries = 0, senders = near;
  std::string warnings;
  std::vector<std::byte> response;  // to every query, unless empty
  Duration added_delay{};           // each way
  sim::World world;
  std::vector<NodeHost*> hosts;
};

TEST(ImpairedLinks, EventsBesideTcpArrivePromptly) {
  TwoZones site({});
  site.limit({.bytes_per_second = 6'250'000, .queue_bytes = 625'000, .competitor_period = 4s});
  site.load(300, 10);
  site.run_for(500ms);
  EXPECT_EQ(site.delivered, 3'000U);
}

TEST(ImpairedLinks, SteadyEventsArriveInTimeDespiteRandomLossBesideTcp) {
  TwoZones site({.jitter = 5ms});
  site.load(100, 1);
  site.limit({.bytes_per_second = 6'250'000, .queue_bytes = 625'000, .competitor_period = 4s});
  site.world.network().conditions().loss = 0.01;
  for (std::size_t second = 1; second <= 60; ++second) {
    site.load(300, 1);
    ASSERT_GE(site.delivered + 4 * 300, 100 + second * 300) << second;
  }
}

TEST(ImpairedLinks, JitterSmallBuffersAndRandomLossLeaveMostOfTheRate) {
  for (const auto& [round_trip, jitter, queue_bytes, loss, rate_min] :
       {std::tuple(100ms, 10ms, 1'250'000U, 0.0, 10'000U),
        {20ms, 0ms, 25'000, 0, 6'000},
        {100ms, 0ms, 1'250'000, 0.01, 5'000},
        {1ms, 0ms, 1'250'000, 0.1, 8'000}}) {
    TwoZones site({.round_trip = round_trip, .jitter = jitter});
    site.limit({.bytes_per_second = 12'500'000, .queue_bytes = queue_bytes});
    site.world.network().conditions().loss = loss;
    site.load(12'000, 2);
    EXPECT_GT(site.load(12'000, 3), rate_min);
  }
}

TEST(ImpairedLinks, SaturatedLinkFailsNoMemberButACrashIsDetected) {
  for (const auto& [near, far, first_rate, rate] : {std::tuple(29U, 1U, 250'000U, 250'000U),
                                                    {3, 2, 2'500'000, 250'000},
                                                    {1, 2, 31'250, 31'250}}) {
    std::size_t sum = 0;  // the rate varies by a tenth between seeds
    for (const std::uint64_t seed : {1U, 2U, 3U}) {
      TwoZones site({.near = near, .far = far, .shards = near == 3 ? 2U : 1U, .seed = seed});
      if (near == 3) site.senders = 1;  // some members then have no transfer across the link
      site.limit({.bytes_per_second = first_rate, .queue_bytes = 1'000'000});
      site.load(100 + first_rate / 500, 4);
      site.world.network().clear_bottlenecks();
      site.limit({.bytes_per_second = rate, .queue_bytes = 1'000'000});
      sum += site.load(100 + first_rate / 1'000, 10);
      EXPECT_EQ(site.failures, 0U) << near;
      site.world.stop(site.hosts.front()->id(), true);
      site.run_for(10s);
      EXPECT_EQ(site.failures, near + far - 1);
    }
    EXPECT_GT(sum / 3, rate / (near == 1 ? 3'000 : 1'600)) << near;
  }
}

TEST(ImpairedLinks, NarrowPathCarriesEventsAndIsReported) {
  for (const auto& [mtu, packet_size, shards] : {std::tuple(1'280U, 1'452, 1U), {576, 0, 3}}) {
    TwoZones site({.far = 3, .shards = shards, .near_packet_size = packet_size});
    site.limit({.bytes_per_second = 12'500'000, .queue_bytes = 1'250'000, .mtu = mtu});
    site.load(200, 3);
    site.run_for(2s);
    EXPECT_EQ(site.delivered, 600U);
    EXPECT_TRUE(site.warnings.contains("Path drops large packets: transfer=events address=10."));
  }
}

TEST(ImpairedLinks, LongerRouteDelaysEventsOnlyBriefly) {
  TwoZones site({.detect = ""});
  site.load(100, 3);
  site.added_delay = 300ms;
  site.load(100, 20);
  EXPECT_GT(site.delivered, 2'200U);
}

TEST(ImpairedLinks, LargeBacklogAndLargeQueriesCrossANarrowPath) {
  TwoZones site({.detect = ""});
  site.limit({.bytes_per_second = 12'500'000, .queue_bytes = 1'250'000, .mtu = 576});
  site.world.network().conditions().loss = 1;
  site.load(2'000, 3);
  site.run_for(20s);
  site.world.network().conditions().loss = 0;
  site.run_for(40s);
  EXPECT_EQ(site.delivered, 6'000U);
  std::string noise(850, 0);
  Rng(1).fill(std::as_writable_bytes(std::span(noise)));
  site.hosts[0]->node.send_query({.name = "q", .payload = noise}, Scope::fleet, {},
                                 [](const Error&) {});
  site.run_for(3s);
  EXPECT_EQ(site.queries, 2U);
}

TEST(ImpairedLinks, TwentyMegabytesAreRepairedWithinTenSeconds) {
  TwoZones site({.near = 2, .round_trip = 100ms, .jitter = 10ms});
  site.senders = 1;
  site.limit({.bytes_per_second = 12'500'000, .queue_bytes = 1'250'000});
  site.load(100, 1);
  site.world.links().split(0, {0, 0, 1});
  site.run_for(5s);
  site.load(10'000, 2);
  site.world.links().heal_all();
  for (int i = 0; i < 600 && site.delivered <= 100; ++i) site.run_for(100ms);
  site.run_for(10s);
  EXPECT_EQ(site.delivered, 20'100U);
}

TEST(ImpairedLinks, SteadySenderRetainsItsEventsDuringAnOutage) {
  TwoZones site({});
  site.load(300, 1);
  site.world.network().conditions().loss = 1;
  site.load(300, 25);
  site.world.network().conditions().loss = 0;
  site.run_for(40s);
  EXPECT_EQ(site.delivered, 26U * 300);
}

TEST(ImpairedLinks, StoreLoadsOverANarrowPath) {
  NodeCluster cluster;
  ASSERT_TRUE(cluster.start_all());
  for (int i = 0; i < 200; ++i)
    ASSERT_TRUE(cluster.host(0)->store->write({.key = std::string(100, 'k') + std::to_string(i)}));
  cluster.run_for(1s);
  cluster.world.network().add_bottleneck(
      {[](auto...) { return true; }, 1u << 30, 1u << 20, {}, 576});
  const NodeHost& added = cluster.start(3);
  ASSERT_TRUE(cluster.within(10s, [&] { return added.ready(); }));
  EXPECT_EQ(keys_of(added), 200U);
}

TEST(ImpairedLinks, PathThatCarriesOnlyProbesIsReportedWithinTenSeconds) {
  TwoZones site({});
  site.limit({.bytes_per_second = 12'500'000, .queue_bytes = 1'250'000, .mtu = 300});
  site.load(100, 10);
  EXPECT_TRUE(site.warnings.contains("the peer acks probes but no data"));
  site.world.network().clear_bottlenecks();
  site.run_for(10s);
  EXPECT_EQ(site.delivered, 1'000U);
}

TEST(ImpairedLinks, ResponsesThatFillALinkFailNoMember) {
  TwoZones site({.far = 7});
  site.limit({.bytes_per_second = 62'500, .queue_bytes = 62'500});
  site.response.resize(900);
  Rng(1).fill(site.response);
  std::size_t responses = 0;
  for (int i = 0; i < 30; ++i, site.run_for(20ms)) {
    site.hosts[0]->node.send_query({.name = "q", .timeout = 15s}, Scope::fleet,
                                   {.on_response = [&](auto...) { ++responses; }},
                                   [](const Error&) {});
  }
  site.run_for(16s);
  EXPECT_EQ(responses, 30U * 8);
  EXPECT_EQ(site.failures, 0U);
}

TEST(ImpairedLinks, QueriesAreCompleteDespiteLoss) {
  TwoZones site({.near = 64, .far = 0, .detect = ""});
  site.world.network().conditions().loss = 0.05;
  std::size_t acks = 0;
  for (std::size_t i = 0; i < 200; ++i, site.run_for(200ms)) {
    site.hosts[i % 64]->node.send_query({.name = "q", .want_acks = true}, Scope::fleet,
                                        {.on_ack = [&](auto) { ++acks; }}, [](const Error&) {});
  }
  site.run_for(7s);
  EXPECT_EQ(acks, 200U * 64);
}

// As when a cron job runs on every host: all queries have the same Lamport time.
TEST(ConcurrentQueries, QueriesOfAllMembersAtOneInstantAreComplete) {
  TwoZones site({.near = 90, .far = 0, .detect = ""});
  std::size_t acks = 0;
  for (sim::NodeHost* const host : site.hosts) {
    host->node.send_query({.name = "q", .want_acks = true}, Scope::fleet,
                          {.on_ack = [&](auto) { ++acks; }}, [](const Error&) {});
  }
  site.run_for(7s);
  EXPECT_EQ(acks, 90U * 90);
}

// The last sender's clock lags by more than the Lamport times that gossip may carry.
TEST(ConcurrentQueries, QueryThatOthersHaveOvertakenIsComplete) {
  TwoZones site({.near = 2, .far = 1, .round_trip = 600ms, .detect = ""});
  const auto send = [&](std::size_t sender, member::QueryCallbacks callbacks, Duration timeout) {
    site.hosts[sender]->node.send_query({.name = "q", .timeout = timeout, .want_acks = true},
                                        Scope::fleet, std::move(callbacks), [](const Error&) {});
  };
  std::size_t acks = 0;
  send(2, {.on_ack = [&](auto) { ++acks; }}, 10s);
  for (int i = 0; i < 600; ++i, site.run_for(400us)) send(0, {}, 10ms);
  site.run_for(11s);
  EXPECT_EQ(acks, 3U);
}

}  // namespace
}  // namespace starling::node
