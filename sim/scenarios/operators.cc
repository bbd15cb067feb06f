#include "sim/scenarios/operators.h"

#include <map>
#include <set>

#include "sim/world/node_cluster.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;
using member::format_text;
using Exit = NodeCluster::Exit;

// A lone seed of a fleet waits one retry_interval, and then its store settles.
constexpr Duration ready_time_max = 45s;
constexpr Duration repair_time_max = 2min;
// A crash may lose the writes of this time before it.
constexpr Duration saving_time = 1s;

// The options that all machines of one run share.
struct Site {
  explicit Site(Random& random)
      : machines(random.between(2, 5)),
        seeds(random.chance(0.5) ? 1 : std::min<std::size_t>(3, machines)),
        zones(random.chance(0.3) ? random.between(1, 3) : 0),
        data_directory(random.chance(0.6)),
        rejoin(random.chance(0.5)),
        detect(random.chance(0.5)),
        loss(random.chance(0.3) ? 0.01 : 0) {}

  std::size_t machines, seeds;
  std::size_t zones;  // each has its own cell; 0: a flat cluster
  bool data_directory, rejoin, detect;
  double loss;
};

// A KV write or an event that a node has acknowledged.
struct Acknowledged {
  std::size_t machine = 0;
  Instant at{};
};

class OperatorRun {
 public:
  explicit OperatorRun(std::uint64_t seed)
      : random_(Random(seed).fork("operators")),
        site_(random_),
        cluster_({.seed = seed, .encrypted = true, .shards = random_.chance(0.2) ? 2u : 1u}) {}

  OperatorResult run() {
    note(format_text(
        "machines={} seeds={} zones={} data_dir={} rejoin={} detect={} loss={} shards={}",
        site_.machines, site_.seeds, site_.zones, site_.data_directory, site_.rejoin, site_.detect,
        site_.loss > 0, cluster_.world.options().shards));
    cluster_.world.network().conditions().loss = site_.loss;
    for (std::size_t machine = 0; machine < site_.machines; ++machine) start(machine);
    await_all();
    serve_clients();
    using Step = void (OperatorRun::*)();
    constexpr std::array<Step, 8> steps{
        &OperatorRun::restart_in_turn, &OperatorRun::restart_together,
        &OperatorRun::cut_power,       &OperatorRun::reinstall_seed,
        &OperatorRun::scale,           &OperatorRun::join_again,
        &OperatorRun::leave_in_outage, &OperatorRun::fail_disk};
    for (int step = 0; step < 4 && !failed(); ++step) {
      cluster_.run_for(random_.across(10ms, 15s));
      (this->*steps[random_.below(steps.size())])();
      await_all();
    }
    clients_run_ = false;
    if (!cluster_.within(repair_time_max, [this] { return failed() || missing().empty(); }))
      violate(missing());
    result_.writes = writes_.size();
    result_.events = events_.size();
    return std::move(result_);
  }

 private:
  // What the clients of one process have seen.
  struct Observed {
    Instant started{}, ready = Instant::max();
    std::set<std::string> events = {};
  };
  class Sender;

  Instant now() const { return cluster_.world.now(); }
  bool failed() const { return !result_.violation.empty(); }
  void note(const std::string& text) {
    result_.history.push_back(
        format_text("{} ms: {}", (now() - cluster_.world.start_of_time()) / 1ms, text));
  }
  void violate(const std::string& text) {
    if (failed()) return;
    result_.violation = text;
    note("the violation");
  }
  std::vector<std::size_t> running() const {
    std::vector<std::size_t> machines;
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) {
      if (cluster_.nodes[machine]) machines.push_back(machine);
    }
    return machines;
  }
  std::size_t any_running() {
    const std::vector<std::size_t> machines = running();
    return machines[random_.below(machines.size())];
  }

  // ---- processes

  void start(std::size_t machine) {
    note(format_text("start {}", machine));
    NodeSetup setup{
        .options = {.detect = site_.detect ? "1s" : "", .rejoin_after_leave = site_.rejoin},
        .disk = site_.data_directory ? &cluster_.disks[machine] : nullptr};
    for (std::size_t seed = 0; seed < site_.seeds; ++seed)
      setup.options.retry_join.push_back(name_of(node_id(seed)));
    if (site_.zones > 0) {
      setup.options.zone = format_text("z{}", machine % site_.zones);
      setup.cell = {.cell = std::string(fleet::unassigned_cell),
                    .directory = machine < site_.seeds};
    }
    NodeHost& host = cluster_.start(machine, std::move(setup));
    observed_[machine] = {.started = now()};
    host.event_hook = [this, machine](const Event& event) {
      const auto* const user = event.as<events::User>();
      if (user == nullptr || user->auxiliary || user->repeated || user->name != "e") return;
      if (!observed_[machine].events.emplace(as_text(user->payload)).second)
        violate(format_text("once: machine {} has delivered event {} twice", machine,
                            as_text(user->payload)));
    };
    const member::Tags& tags = host.node.tags.get();
    if (saved_tags_.contains(machine) &&
        (!tags.contains("v") || tags.at("v") != saved_tags_[machine]))
      violate(format_text("saved tags: machine {} has lost its tag", machine));
  }

  // Withdraws the promise for the machine's writes and events from `since` on.
  void may_lose(std::size_t machine, Instant since) {
    for (auto* table : {&writes_, &events_})
      std::erase_if(*table, [&](const auto& entry) {
        return entry.second.machine == machine && entry.second.at >= since;
      });
  }

  void exit(std::size_t machine, Exit how) {
    note(format_text("{} {}", how == Exit::leave ? "leave" : "stop", machine));
    if (const Error error = cluster_.exit(machine, how); !error.empty())
      violate(format_text("graceful exit: machine {} reports on a working network: {}", machine,
                          error.text));
  }
  Exit any_exit() { return random_.chance(0.5) ? Exit::leave : Exit::stop; }

  // The operator waits for /readyz, and then reads the store.
  void await_all() {
    const auto look = [this] {
      bool all = true;
      for (const std::size_t machine : running()) {
        if (observed_[machine].ready != Instant::max()) continue;
        cluster_.nodes[machine]->ready() ? on_ready(machine) : void(all = false);
      }
      return all || failed();
    };
    if (cluster_.within(ready_time_max, look)) return;
    for (const std::size_t machine : running()) {
      if (!cluster_.nodes[machine]->ready())
        violate(format_text("readiness: machine {} stays unready: {}", machine,
                            cluster_.nodes[machine]->node.status().not_ready));
    }
  }

  void on_ready(std::size_t machine) {
    Observed& observed = observed_[machine];
    observed.ready = now();
    for (const auto& [key, write] : writes_) {
      if (write.at + stable_time < observed.started &&
          !cluster_.nodes[machine]->store->replica().map().find(key))
        violate(format_text("complete when ready: machine {} lacks key {}", machine, key));
    }
  }

  // Returns the first write or event that a running machine lacks, or "".
  std::string missing() const {
    for (const std::size_t machine : running()) {
      for (const auto& [key, write] : writes_) {
        if (!cluster_.nodes[machine]->store->replica().map().find(key))
          return format_text("durable writes: machine {} lacks key {} of machine {}", machine, key,
                             write.machine);
      }
      for (const auto& [payload, event] : events_) {
        if (event.at > observed_[machine].ready && !observed_[machine].events.contains(payload))
          return format_text("delivery: machine {} lacks event {} of machine {}", machine, payload,
                             event.machine);
      }
    }
    return {};
  }

  void serve_clients();

  // ---- the operator's steps

  void restart_in_turn() {
    const Exit how = any_exit();
    for (const std::size_t machine : running()) {
      if (failed()) return;
      exit(machine, how);
      cluster_.run_for(random_.across(1ms, 20s));
      start(machine);
      await_all();
    }
  }

  void restart_together() {
    if (!site_.data_directory) return;
    note("stop all");
    const std::vector<std::size_t> machines = running();
    const Exit how = any_exit();
    // An exit may fail because the peers have gone first. The writes are on disk all the same.
    for (const std::size_t machine : machines)
      cluster_.begin_exit(machine, how, [](const Error&) {});
    if (!cluster_.within(1min, [this] { return running().empty(); }))
      return violate("graceful exit: a process hangs");
    start_all(machines);
  }

  void cut_power() {
    if (!site_.data_directory) return;
    note("power cut");
    const std::vector<std::size_t> machines = running();
    for (const std::size_t machine : machines) {
      cluster_.cut_power(machine);
      may_lose(machine, now() - saving_time);
    }
    start_all(machines);
  }

  void start_all(std::vector<std::size_t> machines) {
    random_.shuffle(std::span(machines));
    for (const std::size_t machine : machines) {
      cluster_.run_for(random_.across(1ms, 3s));
      start(machine);
    }
  }

  void reinstall_seed() {
    // At least one machine keeps the store.
    const std::size_t seeds = random_.between(1, std::min(site_.seeds, running().size() - 1));
    std::vector<std::size_t> machines;
    for (std::size_t seed = 0; seed < seeds; ++seed) {
      exit(seed, any_exit());
      cluster_.disks[seed].erase();
      saved_tags_.erase(seed);
      machines.push_back(seed);
    }
    cluster_.run_for(random_.across(1ms, 2min));
    start_all(machines);
  }

  void scale() {
    const std::size_t machine = random_.between(site_.seeds, NodeCluster::size - 1);
    if (!cluster_.nodes[machine]) return start(machine);
    if (running().size() > 2) exit(machine, Exit::leave);
  }

  void join_again() {
    const std::size_t machine = any_running(), peer = any_running();
    note(format_text("{} joins {}", machine, peer));
    cluster_.nodes[machine]->node.join({name_of(node_id(peer))}, false,
                                       [](std::size_t, const Error&) {});
  }

  void leave_in_outage() {
    const std::size_t machine = any_running();
    note(format_text("isolate {}", machine));
    const Instant began = now();
    cluster_.isolate(machine);
    cluster_.run_for(random_.across(1ms, 3s));
    note(format_text("leave {}", machine));
    if (!cluster_.exit(machine).empty()) may_lose(machine, began - saving_time);
    cluster_.world.links().heal_all();
    start(machine);
  }

  void fail_disk() {
    const std::size_t machine = any_running();
    Disk& disk = cluster_.disks[machine];
    note(format_text("the disk of {} fails", machine));
    (random_.chance(0.5) ? disk.full : disk.frozen) = true;
    cluster_.run_for(random_.across(100ms, 20s));
    if (!cluster_.nodes[machine]->ready())
      violate(format_text("disk faults: machine {} is unready", machine));
    disk.full = disk.frozen = false;
    cluster_.run_for(1s);
    if (!cluster_.within(15s,
                         [&] { return cluster_.nodes[machine]->node.storage_fault().empty(); }))
      violate(format_text("disk faults: machine {} does not resume writing", machine));
  }

  // A write is stable when it has had this long to reach all running machines.
  static constexpr Duration stable_time = 5s;

  Random random_;
  const Site site_;
  OperatorResult result_;
  std::map<std::string, Acknowledged> writes_, events_;  // by key, and by payload
  std::map<std::size_t, std::string> saved_tags_;
  std::array<Observed, NodeCluster::size> observed_;
  std::uint64_t requests_ = 0;
  bool clients_run_ = true;
  NodeCluster cluster_;
};

// Records one event when the node acknowledges it.
class OperatorRun::Sender final : public member::EventSender {
 public:
  explicit Sender(std::function<void()> on_acknowledged)
      : on_acknowledged_(std::move(on_acknowledged)) {}
  void on_done(const Error& error, std::string_view) override {
    if (error.empty()) on_acknowledged_();
  }
  void on_space() override {}

 private:
  const std::function<void()> on_acknowledged_;
};

// Clients keep using a node that has been ready, also while it leaves.
void OperatorRun::serve_clients() {
  if (!clients_run_) return;
  cluster_.world.at_instant(now() + random_.across(1ms, 2s), [this] { serve_clients(); });
  const std::size_t machine = random_.below(NodeCluster::size);
  if (!cluster_.nodes[machine] || observed_[machine].ready == Instant::max()) return;
  NodeHost& host = *cluster_.nodes[machine];
  const std::string text = std::to_string(++requests_);
  if (host.store->write({.key = text})) writes_[text] = {machine, now()};
  host.node.submit_event({.name = "e", .payload = as_bytes(text)}, node::Scope::fleet,
                         std::make_shared<Sender>([=, this, at = now()] {
                           events_[text] = {machine, at};
                         }));
  host.member().commands().flush();
  if (!site_.data_directory || !random_.chance(0.1) || !host.node.admit().empty()) return;
  member::Tags tags = host.node.tags.get();
  tags["v"] = text;
  saved_tags_.erase(machine);
  host.node.tags.set(tags, [this, &host, machine, text](const Error& error) {
    if (error.empty() && host.node.tags.get().at("v") == text) saved_tags_[machine] = text;
  });
}

}  // namespace

OperatorResult run_operators(std::uint64_t seed) {
  return OperatorRun(seed).run();
}

}  // namespace starling::sim
