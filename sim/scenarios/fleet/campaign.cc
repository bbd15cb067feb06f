#include "sim/scenarios/fleet/campaign.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <limits>

#include "node/member/base/go_text.h"
#include "sim/scenarios/fleet/cluster.h"
#include "sim/scenarios/fleet/senders.h"

namespace starling::sim {

namespace {

using namespace std::literals;

constexpr std::array<const char*, fleet_roles> fleet_role_names = {"ordinary agent", "subscriber",
                                                                   "bridge", "directory"};

double real(std::uint64_t count) {
  return static_cast<double>(count);
}

// Returns infinity for a timeout.
double in_ms(std::optional<Duration> time) {
  return time ? std::chrono::duration<double, std::milli>(*time).count()
              : std::numeric_limits<double>::infinity();
}

class FleetReport {
 public:
  explicit FleetReport(TraceSink sink) : print(std::move(sink)) {}

  void figure(const std::string& what, double value, const char* unit) {
    print(row(what, value, unit));
  }
  void goal(const std::string& what, double value, const char* unit, unsigned limit) {
    const bool met = value <= limit;
    std::string line = row(what, value, unit);
    line.resize(std::max<std::size_t>(line.size(), 76), ' ');
    line += (met ? "ok, goal " : "MISSED, goal ") + std::to_string(limit);
    ++verdict.goals;
    if (!met) verdict.missed.push_back(line);
    print(line);
  }

  const TraceSink print;
  FleetVerdict verdict;

 private:
  static std::string row(const std::string& what, double value, const char* unit) {
    char text[160];
    const int decimals = value < 100 && value != std::floor(value) ? 2 : 0;
    std::snprintf(text, sizeof text, "  %-56s %10.*f %s", what.c_str(), decimals, value, unit);
    return text;
  }
};

constexpr Duration reboot_time = 2s;
constexpr std::size_t fleet_seeds = 9;
using CellSizes = std::map<std::string, std::size_t>;

void report_cell_sizes(const CellSizes& sizes, const FleetLayout& layout, FleetReport& report) {
  std::size_t largest = 0;
  for (const auto& [cell, size] : sizes) largest = std::max(largest, size);
  report.figure("cells", real(sizes.size()), "");
  report.goal("agents in the largest cell", real(largest), "",
              static_cast<unsigned>(layout.cell_size * 5 / 4));
}

// The first agents are the seeds and directories. Each agent lists them in its own order.
NodeSetup boot_setup(const FleetLayout& layout, std::size_t agent, Random& random) {
  const FleetLayout flat{.cells = 1, .cell_size = layout.agents()};  // alternates between the zones
  NodeSetup setup{
      .options = {.node_name = flat.name_of(agent),
                  .tags = flat.tags_of(agent),
                  .zone = flat.zone_name(agent)},
      .cell = fleet::FleetOptions{.cell = std::string(fleet::unassigned_cell),
                                  .directory = agent < fleet_seeds,
                                  .cell_size = static_cast<std::uint32_t>(layout.cell_size)},
      .backbone = node_id(layout.agents() + agent),
      .kv = layout.kv};
  for (std::size_t seed = 0; seed < fleet_seeds; ++seed)
    setup.options.retry_join.push_back(name_of(node_id(seed)));
  random.shuffle(std::span(setup.options.retry_join));
  return setup;
}

void cold_boot(const FleetLayout& layout, std::uint64_t seed, FleetReport& report) {
  report.print("All agents and their nine seeds start within 10 s, with -cell auto");
  World world(fleet_world(layout, seed, 2 * layout.cell_size));
  Random random = Random(seed).fork("boot");
  std::vector<std::unique_ptr<NodeHost>> hosts(layout.agents());
  const Instant start = world.now();
  for (std::size_t agent = 0; agent < hosts.size(); ++agent) {
    world.at_instant(start + random.between(Duration(1ms), Duration(9999ms)), [&, agent] {
      hosts[agent] =
          std::make_unique<NodeHost>(world, node_id(agent), boot_setup(layout, agent, random));
    });
  }
  const auto is_ready = [](const auto& host) { return host && host->ready(); };
  const auto await = [&](const std::string& what, std::size_t agents, const auto& done) {
    while (world.now() <= start + 120s &&
           !std::ranges::all_of(std::span(hosts).first(agents), done)) {
      world.run_until(world.now() + 1s);
      report.figure(member::format_text("ready after {} s", (world.now() - start) / 1s),
                    real(std::ranges::count_if(hosts, is_ready)), "");
    }
    report.goal(what, in_ms(world.now() - start), "ms", 120'000);
  };
  await("all agents are ready after", hosts.size(), is_ready);
  await("all directories list them after", fleet_seeds,
        [&](const auto& host) { return host->members().living() == hosts.size(); });
  CellSizes sizes;
  for (std::size_t agent = 0; agent < hosts.size(); ++agent) {
    if (agent == fleet_seeds)
      report.goal("seeds in the cell of another seed", real(agent - sizes.size()), "", 0);
    ++sizes[hosts[agent]->cell->fleet.topology.options().cell];
  }
  report_cell_sizes(sizes, layout, report);
}

// Means per agent. The rates are per idle second.
struct RoleCost {
  double agents = 0, bytes = 0, cross_zone_bytes = 0, polls = 0, memory_bytes = 0;
};
// Indexed by FleetRole, so the ordinary agent comes first.
using FleetCosts = std::array<RoleCost, fleet_roles>;

class FleetRun {
 public:
  FleetRun(const FleetRunOptions& options, std::uint64_t seed, FleetReport& report)
      : options_(options),
        layout_(options.layout),
        report_(report),
        random_(Random(seed).fork("scenarios")),
        cluster_(layout_, seed) {}

  FleetCosts run() {
    using Scenario = std::pair<std::string_view, void (FleetRun::*)()>;
    static constexpr Scenario scenarios[] = {
        {"idle", &FleetRun::idle},           {"events", &FleetRun::events},
        {"failure", &FleetRun::failure},     {"rack", &FleetRun::rack},
        {"bridges", &FleetRun::bridges},     {"partition", &FleetRun::partition},
        {"outage", &FleetRun::outage},       {"churn", &FleetRun::begin_churn},
        {"placement", &FleetRun::placement}, {"query", &FleetRun::query},
        {"kv", &FleetRun::write_keys},       {"keys", &FleetRun::rotate_key},
        {"churn", &FleetRun::end_churn},     {"senders", &FleetRun::many_senders}};
    form();
    for (const auto& [name, scenario] : scenarios) {
      if (converged_ && options_.scenarios.contains(name)) (this->*scenario)();
    }
    report_.print(converged_ ? "End of the run" : "The run ends because the views do not converge");
    if (converged_) measure_memory();
    report_.goal("checker violations", real(cluster_.checker().violations()), "", 0);
    for (const std::string& violation : cluster_.checker().kept()) report_.print("  " + violation);
    return costs_;
  }

 private:
  using Agents = std::vector<std::size_t>;

  Instant now() { return cluster_.world().now(); }
  void run_for(Duration time) { cluster_.world().run_until(now() + time); }

  // Returns the running agents that match, in random order.
  Agents select(const std::function<bool(std::size_t)>& matches) {
    Agents agents;
    for (std::size_t agent = 0; agent < layout_.agents(); ++agent) {
      if (cluster_.running(agent) && matches(agent)) agents.push_back(agent);
    }
    random_.shuffle(std::span(agents));
    return agents;
  }
  Agents with_role(FleetRole role) {
    return select([&](std::size_t agent) { return cluster_.role(agent) == role; });
  }
  Agents in_cell(std::size_t cell) {
    return select([&](std::size_t agent) { return layout_.cell_of(agent) == cell; });
  }

  Agents not_rebooted() {
    return select([this](std::size_t agent) { return !rebooted_.contains(agent); });
  }
  // Returns an ordinary agent that the churn spares.
  NodeHost& client() {
    Agents agents = with_role(FleetRole::ordinary);
    std::erase_if(agents, [this](std::size_t agent) { return rebooted_.contains(agent); });
    spared_.insert(agents.front());
    return cluster_.host(agents.front());
  }
  // Returns by how much a count of replies is wrong. Those of rebooted agents are optional.
  double miscount(std::uint64_t replies) const {
    const double missing = real(layout_.agents()) - real(replies);
    return std::max({0.0, -missing, missing - real(rebooted_.size())});
  }

  void form() {
    report_.print("Starting " + std::to_string(layout_.agents()) + " agents");
    const Instant start = now();
    converged_ = cluster_.form(report_.print);
    report_.goal("all views are complete after",
                 in_ms(converged_ ? std::optional(now() - start) : std::nullopt), "ms", 120'000);
    report_.figure("independent engines", real(cluster_.running_engines()), "");
    report_.figure("engines on the backbone", real(cluster_.running_engines() - layout_.agents()),
                   "");
    // Lets the broadcasts of the joins end, and the new directories' search for departed members.
    run_for(std::max<Duration>(5s, start + 10s - now()));
    cluster_.world().network().conditions().loss = real(options_.loss_percent) / 100;
  }

  void idle() {
    report_.print("The fleet is idle for " + std::to_string(options_.idle_seconds) + " s");
    std::vector<FleetCluster::Usage> before;
    for (std::size_t i = 0; i < layout_.agents(); ++i) before.push_back(cluster_.usage(i));
    run_for(std::chrono::seconds(options_.idle_seconds));
    for (std::uint8_t role = 0; role < fleet_roles; ++role) {
      const Agents agents = with_role(FleetRole{role});
      if (agents.empty()) continue;
      RoleCost& cost = costs_[role];
      cost.agents = real(agents.size());
      const double seconds = cost.agents * real(options_.idle_seconds);
      for (const std::size_t agent : agents) {
        const FleetCluster::Usage from = before[agent], to = cluster_.usage(agent);
        cost.bytes += real(to.bytes - from.bytes) / seconds;
        cost.cross_zone_bytes += real(to.cross_zone_bytes - from.cross_zone_bytes) / seconds;
        cost.polls += real(to.polls - from.polls) / seconds;
      }
      report_cost(role, "sent", cost.bytes, "B/s", 3'000);
      const std::string name = fleet_role_names[role];
      report_.figure(name + ": sent across zones", cost.cross_zone_bytes, "B/s");
      report_.figure(name + ": polls", cost.polls, "/s");
    }
  }

  // Only an ordinary agent has a goal, and only with the small log tables for which it was set.
  void report_cost(std::uint8_t role, const std::string& what, double value, const char* unit,
                   unsigned limit) {
    const std::string name = fleet_role_names[role] + (": " + what);
    if (FleetRole{role} == FleetRole::ordinary && !layout_.default_logs)
      return report_.goal(name, value, unit, limit);
    report_.figure(name, value, unit);
  }

  void events() {
    for (int round = 0; round < 3; ++round) {
      const std::size_t sender = with_role(FleetRole::ordinary).front();
      report_.print(layout_.name_of(sender) + " sends an event");
      follow_event(sender, 100);
    }
  }

  void follow_event(std::size_t sender, unsigned most_ms_max) {
    const std::size_t living = cluster_.running_agents();
    const Instant sent = now();
    cluster_.send_event(sender);
    const auto reaches = [&](std::size_t count) {
      return time_until(sent, [&] { return cluster_.checker().delivered() >= count; });
    };
    report_.goal("99.9 % of the agents have the event after", reaches(living - living / 1000), "ms",
                 most_ms_max);
    report_.goal("all " + std::to_string(living) + " have the event after", reaches(living), "ms",
                 2'000);
    run_for(300ms);  // a second bridge would send its duplicate in this time
  }

  // Returns the milliseconds from `start` until `done`.
  double time_until(Instant start, const std::function<bool()>& done) {
    return in_ms(cluster_.await(20s, 1ms, done) ? std::optional(now() - start) : std::nullopt);
  }

  // Removes observers that list all victims as failed. Returns true if no observer is left.
  bool all_know(Agents& observers, const Agents& victims) {
    const auto known = [&](std::size_t victim) {
      return cluster_.lists_as_failed(observers.back(), victim);
    };
    while (!observers.empty() && std::ranges::all_of(victims, known)) observers.pop_back();
    return observers.empty();
  }

  void failure() {
    const std::size_t victim =
        select([&](std::size_t agent) { return layout_.has_service(agent); }).front();
    report_.print(layout_.name_of(victim) + (cluster_.bridge_rank(victim) ? ", a bridge," : "") +
                  " loses power");
    const Instant start = now();
    cluster_.power_off(victim);
    Agents peers = in_cell(layout_.cell_of(victim));
    Agents subscribers = select([&](std::size_t agent) { return layout_.is_subscriber(agent); });
    report_.goal("its whole cell lists it as failed after",
                 time_until(start, [&] { return all_know(peers, {victim}); }), "ms", 1'000);
    if (!subscribers.empty()) {
      report_.goal("so do the subscribers in all zones after",
                   time_until(start, [&] { return all_know(subscribers, {victim}); }), "ms", 1'100);
    }
    spared_rack_ = layout_.rack_of(victim);
    restart({victim});
  }

  void rack() {
    const std::size_t cell = random_.below(layout_.full_cells());
    std::size_t number = random_.below(FleetLayout::racks);
    if (number == spared_rack_) number = (number + 1) % FleetLayout::racks;
    Agents victims = in_cell(cell);
    std::erase_if(victims, [&](std::size_t agent) { return layout_.rack_of(agent) != number; });
    report_.print("A rack of " + std::to_string(victims.size()) + " machines in " +
                  FleetLayout::cell_name(cell) + " loses power");
    const Instant start = now();
    for (const std::size_t victim : victims) cluster_.power_off(victim);
    Agents peers = in_cell(cell), directories = with_role(FleetRole::directory);
    report_.goal("the whole cell lists them as failed after",
                 time_until(start, [&] { return all_know(peers, victims); }), "ms", 2'500);
    if (!directories.empty()) {
      report_.goal("so do the directories after",
                   time_until(start, [&] { return all_know(directories, victims); }), "ms", 10'000);
    }
    restart(victims);
  }

  void bridges() {
    const Agents victims = select([&](std::size_t agent) {
      return cluster_.bridge_rank(agent).value_or(2) < 2 &&
             layout_.size_of(layout_.cell_of(agent)) >= 3;
    });
    if (victims.empty()) return;
    report_.print("Two of every three bridges lose power (" + std::to_string(victims.size()) +
                  " machines), and an agent sends an event");
    for (const std::size_t victim : victims) cluster_.power_off(victim);
    follow_event(with_role(FleetRole::ordinary).front(), 2'000);
    restart(victims);
  }

  void partition() {
    const std::size_t zone = layout_.zone_of(with_role(FleetRole::ordinary).front());
    report_.print("A zone is partitioned for " + std::to_string(options_.partition_seconds) + " s");
    FleetChecker& checker = cluster_.checker();
    const std::size_t before = checker.false_failures();
    checker.set_isolated_zone(zone);
    cluster_.isolate(zone);
    run_for(std::chrono::seconds(options_.partition_seconds));
    if (!layout_.flat()) check_unreachable(zone);
    cluster_.world().links().heal_all();
    converge("the partition heals; all views agree after", 10'000);
    run_for(5s);
    checker.set_isolated_zone(std::nullopt);
    report_.goal("reports of healthy members as failed", real(checker.false_failures() - before),
                 "", 0);
    follow_event(with_role(FleetRole::ordinary).front(), 2'000);
  }

  // The second zone has a full cell, and not the seed.
  void outage() {
    if (layout_.cells < FleetLayout::zones) return;
    report_.print("A whole cell loses power");
    follow_outage(in_cell(1));
    run_for(2min);  // observers take a second outage within this time for a pause
    report_.print("Its whole zone loses power");
    follow_outage(select([this](std::size_t agent) { return layout_.zone_of(agent) == 1; }));
  }

  void follow_outage(Agents victims) {
    const Instant start = now();
    for (const std::size_t victim : victims) cluster_.power_off(victim);
    Agents directories = with_role(FleetRole::directory), instances = victims;
    Agents subscribers = select([this](std::size_t agent) { return layout_.is_subscriber(agent); });
    std::erase_if(instances, [this](std::size_t agent) { return !layout_.has_service(agent); });
    const auto all_have_dropped_them = [&] {
      return all_know(directories, victims) && all_know(subscribers, instances);
    };
    report_.goal("directories and subscribers list them as failed after",
                 time_until(start, all_have_dropped_them), "ms", 3'000);
    std::size_t retained = 0;
    for (const std::size_t directory : with_role(FleetRole::directory)) {
      fleet::View& view = cluster_.fleet_node(directory).view;
      for (const std::size_t victim : victims)
        retained += view.retains(view.members().row_of(layout_.name_of(victim)).value());
    }
    report_.goal("rows that discovery still serves", real(retained), "", 0);
    std::ranges::sort(victims);
    restart(victims);
  }

  // Running agents send the requests, and the new machines do not start.
  void placement() {
    if (layout_.flat()) return;
    const std::size_t requests = 3 * layout_.cell_size;
    report_.print(std::to_string(requests) + " new machines ask nine seeds for a cell");
    Agents agents = not_rebooted();
    agents.resize(std::max(agents.size() / 2, fleet_seeds + 1));
    spared_ = {agents.begin(), agents.end()};
    fleet::PlacementRequest request{.zone = layout_.zone_name(0),
                                    .cell_size = static_cast<std::uint32_t>(layout_.cell_size),
                                    .gossip = endpoint_of(node_id(0))};
    for (std::size_t seed = 0; seed < fleet_seeds; ++seed)
      request.seeds.push_back(endpoint_of(node_id(agents[seed])));
    CellSizes sizes;
    std::size_t placed = 0;
    const auto add = [&](Bytes response) {
      ++sizes[read_message<fleet::Placement>(response).value().cell];
    };
    std::list<fleet::Call> calls;
    for (std::size_t i = 0; i < requests; ++i) {
      calls.emplace_back(
          cluster_.fleet_node(agents[fleet_seeds + i % (agents.size() - fleet_seeds)]).channels,
          fleet::Call::Options{.kind = fleet::ChannelKind::placement,
                               .servers = {request.seeds[i % fleet_seeds]},
                               .request = encode_fields(request),
                               .on_response = add,
                               .on_end = [&](std::string_view error) { placed += error.empty(); }});
    }
    report_.goal("all have a cell after", time_until(now(), [&] { return placed == requests; }),
                 "ms", 5'000);
    report_cell_sizes(sizes, layout_, report_);
    spared_.clear();
  }

  void query() {
    report_.print("An agent sends a query");
    std::uint64_t named = 0, counted = 0, incomplete = 0;
    bool done = false;
    node::Node& sender = client().node;
    const member::QueryTicket ticket = sender.send_query(
        {.name = "_serf_ping", .timeout = 3s, .want_acks = true}, node::Scope::fleet,
        {.on_ack = [&](std::string_view) { ++named; },
         .on_done = [&] { done = true; },
         .on_incomplete = [&](std::string_view, std::string_view) { ++incomplete; },
         .on_counted_acks = [&](std::string_view, std::uint64_t acks) { counted += acks; }},
        [](const Error&) {});
    report_.goal("it ends after", time_until(now(), [&] { return done; }), "ms", 5'000);
    sender.forget_query(ticket);
    report_.figure("acks that are counted instead of named", real(counted), "");
    report_.goal("missing or repeated acks", miscount(named + counted), "", 0);
    report_.goal("incomplete cells", real(incomplete), "", 0);
  }

  void write_keys() {
    report_.print("Three agents each write a key");
    for (const char* key : {"a", "b", "c"}) {
      NodeHost& writer = client();
      cluster_.await(60s, 100ms, [&] { return writer.ready(); });
      if (const auto entry = writer.store->write({.key = key}); !entry)
        report_.print("  " + entry.error().text);
    }
    await_keys(2'000);
  }

  void await_keys(unsigned ms_max) {
    Agents agents = select([](std::size_t) { return true; });
    const auto replicated = [&] {
      while (!agents.empty() && (rebooted_.contains(agents.back()) ||
                                 cluster_.host(agents.back()).store->replica().map().keys() == 3))
        agents.pop_back();
      return agents.empty();
    };
    report_.goal("all agents have all keys after", time_until(now(), replicated), "ms", ms_max);
  }

  void begin_churn() {
    report_.print("From now on, 1 % of the machines reboot per minute");
    churn_began_ = now();
    reboot_next();
  }

  void reboot_next() {
    if (!churn_began_) return;
    const std::size_t victim =
        select([this](std::size_t agent) { return !spared_.contains(agent); }).front();
    rebooted_.insert(victim);
    cluster_.power_off(victim);
    cluster_.world().at_instant(now() + reboot_time, [this, victim] { cluster_.start(victim); });
    cluster_.world().at_instant(now() + Duration(100min) / std::int64_t(layout_.agents()),
                                [this] { reboot_next(); });
  }

  void end_churn() {
    cluster_.world().run_until(
        std::max(now(), *churn_began_ + Duration(std::chrono::seconds(options_.churn_seconds))));
    report_.print(member::format_text("The churn ends after {} s: {} machines have rebooted",
                                      (now() - *churn_began_) / 1s, rebooted_.size()));
    churn_began_.reset();
    rebooted_.clear();
    run_for(reboot_time);
    converge("all views agree after", 60'000);
    if (layout_.kv) await_keys(20'000);
    follow_event(with_role(FleetRole::ordinary).front(), 2'000);
  }

  void many_senders() {
    report_.print(
        member::format_text("{} machines that do not run send one event each", options_.senders));
    const Agents ordinary = with_role(FleetRole::ordinary),
                 all = select([](std::size_t) { return true; });
    const auto sent_by = [this](const Agents& agents) {
      double bytes = 0;
      for (const std::size_t agent : agents) bytes += real(cluster_.usage(agent).bytes);
      return bytes / real(agents.size()) / real(options_.senders);
    };
    const double ordinary_before = sent_by(ordinary), all_before = sent_by(all);
    const Instant start = now();
    const NodeId unused_port = node_id(layout_.agents() + ordinary.front());
    ManySenders senders(cluster_, unused_port, layout_.flat() ? all : with_role(FleetRole::bridge),
                        options_.senders);
    run_for(Duration(1s) * std::int64_t(options_.senders) / int{ManySenders::events_per_second} +
            1s);
    const auto accounts = [&](std::size_t agent) { return senders.is_accounted_at(agent); };
    const auto time =
        cluster_.await(3min, 100ms, [&] { return std::ranges::all_of(all, accounts); });
    report_.goal("each agent has each event or a gap after",
                 in_ms(time ? std::optional(now() - start) : std::nullopt), "ms", 180'000);
    report_.figure("ordinary agent: sent per event", sent_by(ordinary) - ordinary_before, "B");
    report_.goal("mean of all agents: sent per event", sent_by(all) - all_before, "B", 700);
    run_for(1min);  // comparisons must not revive an evicted log
    report_.figure("missed deliveries", real(all.size() * options_.senders - senders.delivered()),
                   "");
    report_.goal("repeated deliveries", real(senders.repeated()), "", 0);
    follow_event(ordinary.front(), 100);
  }

  void rotate_key() {
    report_.print("An agent rotates the key");
    node::Node& sender = client().node;
    Keyring configured = cluster_.world().keyring();
    const AesKey former = configured.primary(),
                 next = *AesKey::from(as_bytes("0123456789abcdef"sv));
    using member::KeyChange;
    for (const KeyChange change : {KeyChange::install, KeyChange::use, KeyChange::remove}) {
      const auto complete = std::make_shared<bool>();
      const AesKey& key = change == KeyChange::remove ? former : next;
      CHECK(change == KeyChange::install ? configured.add(key).has_value()
            : change == KeyChange::use   ? configured.use(key).has_value()
                                         : configured.remove(key).has_value());
      cluster_.world().set_keyring(configured);  // for the agents that reboot
      sender.request_keys(
          change, member::base64_encode(as_text(key.bytes())),
          [this, complete](const member::KeyOutcome& outcome, const std::string& error) {
            *complete = error.empty() && miscount(outcome.num_resp) == 0;
            if (!*complete)
              report_.print(member::format_text("  {} responses; {}", outcome.num_resp, error));
          });
      report_.goal(member::format_text("all agents confirm {} after", to_text(change)),
                   time_until(now(), [&] { return *complete; }), "ms", 20'000);
    }
    if (!churn_began_) follow_event(with_role(FleetRole::ordinary).front(), 2'000);
  }

  void check_unreachable(std::size_t zone) {
    const std::size_t inside = (layout_.cells + FleetLayout::zones - 1 - zone) / FleetLayout::zones;
    const Agents wrong = select([&](std::size_t agent) {
      const std::size_t expected = layout_.zone_of(agent) == zone ? layout_.cells - inside : inside;
      return layout_.is_directory(agent) && cluster_.unreachable_cells(agent) != expected;
    });
    report_.goal("directories with a wrong count of unreachable cells", real(wrong.size()), "", 0);
  }

  void restart(const Agents& victims) {
    run_for(1s);
    for (const std::size_t victim : victims) cluster_.start(victim);
    converge("power returns; all views agree after", 60'000);
    run_for(2s);
    for (const std::size_t victim : victims) cluster_.checker().set_down(victim, false);
  }

  void converge(const std::string& what, unsigned ms_max) {
    const auto time = cluster_.await(90s, 100ms, [&] { return cluster_.converged(); });
    converged_ = time.has_value();
    report_.goal(what, in_ms(time), "ms", ms_max);
  }

  // Stops a sample of each role, so the run cannot continue.
  void measure_memory() {
    for (std::uint8_t role = 0; role < fleet_roles; ++role) {
      Agents sample = with_role(FleetRole{role});
      if (sample.empty()) continue;
      sample.resize(std::min<std::size_t>(sample.size(), 32));
      for (const std::size_t agent : sample) {
        costs_[role].memory_bytes += real(cluster_.release_memory(agent)) / real(sample.size());
      }
      report_cost(role, "memory", costs_[role].memory_bytes / 1000, "KB", 10'000);
    }
  }

  const FleetRunOptions& options_;
  const FleetLayout& layout_;
  FleetReport& report_;
  Random random_;
  FleetCluster cluster_;
  bool converged_ = false;
  FleetCosts costs_;
  std::optional<Instant> churn_began_;       // while it lasts
  std::set<std::size_t> rebooted_, spared_;  // by the churn
  // Observers cannot tell an outage below 8 s from a pause, and lengthen that machine's detection
  // time. Its rack therefore does not fail next.
  std::optional<std::size_t> spared_rack_;
};

// Returns the cost of an ordinary agent in another fleet. Reports only that fleet's missed goals.
RoleCost baseline_cost(const FleetRunOptions& options, std::uint64_t seed, FleetReport& report) {
  FleetReport silent([](std::string_view) {});
  const RoleCost cost = FleetRun(options, seed, silent).run().front();
  report.goal("goals missed in that run", real(silent.verdict.missed.size()), "", 0);
  for (const std::string& line : silent.verdict.missed) report.print(line);
  return cost;
}

void compare_with_four_cells(FleetRunOptions options, std::uint64_t seed, const RoleCost& cost,
                             FleetReport& report) {
  report.print("An ordinary agent, compared with a run of 4 cells");
  options.layout.cells = 4;
  const RoleCost base = baseline_cost(options, seed, report);
  const auto compare = [&](const char* what, double RoleCost::*field) {
    report.goal(what, 100 * std::abs(cost.*field / base.*field - 1), "%", 10);
  };
  compare("difference in memory", &RoleCost::memory_bytes);
  compare("difference in polls", &RoleCost::polls);
  compare("difference in bytes sent", &RoleCost::bytes);
}

// A flat cluster of the fleet's size does not fit into memory. Its idle traffic per agent does not
// fall with its size, so a small one gives a lower bound.
void compare_with_flat(const FleetLayout& layout, std::uint64_t seed, FleetCosts costs,
                       FleetReport& report) {
  const std::size_t size = std::min<std::size_t>(layout.represented(), 256);
  report.print("Idle cross-zone bytes per agent, compared with a flat run of " +
               std::to_string(size));
  const RoleCost flat =
      baseline_cost({.layout = {.cells = 1, .cell_size = size, .compress = layout.compress},
                     .scenarios = {"idle"}},
                    seed, report);
  // Each agent that a reduced cell omits counts with the mean of its role.
  const double omitted_bridges =
      real((layout.cells - layout.full_cells()) * (3 - layout.reduced_size));
  costs[static_cast<std::size_t>(FleetRole::bridge)].agents += omitted_bridges;
  costs.front().agents += real(layout.represented() - layout.agents()) - omitted_bridges;
  double mean = 0;
  for (const RoleCost& cost : costs) {
    mean += cost.agents * cost.cross_zone_bytes / real(layout.represented());
  }
  report.figure("flat", flat.cross_zone_bytes, "B/s");
  report.figure("in cells", mean, "B/s");
  const double percent = 100 * mean / flat.cross_zone_bytes;
  if (layout.represented() < 50'000) return report.figure("ratio", percent, "%");
  report.goal("ratio", percent, "%", 2);
}

void describe_fleet(const FleetLayout& layout, std::uint64_t seed, const TraceSink& print) {
  using std::to_string;
  print("Seed " + to_string(seed) + ": " + to_string(layout.represented()) + " machines in " +
        (layout.flat() ? "a flat cluster"
                       : to_string(layout.cells) + " cells of " + to_string(layout.cell_size)));
  print("  Real:      the protocol code of " + to_string(layout.agents()) +
        " independent agents, with encryption and -detect 1s.");
  print("  Simulated: the clock and the network (1 ms per hop). Computation takes no time.");
  if (!layout.compress) print("             Compression is off, to shorten the run.");
  if (layout.agents() == layout.represented()) return;
  print("  Composed:  " + to_string(layout.full_cells()) +
        " cells run in full. Each of the other " + to_string(layout.cells - layout.full_cells()) +
        " runs only " + to_string(layout.reduced_size) + " of its 3 bridges.");
  print("             " + to_string(layout.represented() - layout.agents()) +
        " machines do not run, and no directory lists them.");
}

}  // namespace

FleetVerdict run_fleet(const FleetRunOptions& options, std::uint64_t seed, const TraceSink& print) {
  describe_fleet(options.layout, seed, print);
  FleetReport report(print);
  if (options.scenarios.contains("boot")) {
    cold_boot(options.layout, seed, report);
    if (options.scenarios.size() == 1) return report.verdict;
  }
  const FleetCosts costs = FleetRun(options, seed, report).run();
  if (options.layout.flat()) return report.verdict;
  if (options.scenarios.contains("growth")) {
    compare_with_four_cells(options, seed, costs.front(), report);
  }
  if (options.scenarios.contains("cross-zone")) {
    compare_with_flat(options.layout, seed, costs, report);
  }
  return report.verdict;
}

}  // namespace starling::sim
