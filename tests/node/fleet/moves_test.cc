// Random histories of a zone with small automatic cells, in which the members that are never
// bridges keep losing theirs. --gtest_random_seed=N selects another batch of histories.
#include <ranges>

#include "node/member/base/go_text.h"
#include "tests/node/node_cluster.h"

namespace starling::fleet {
namespace {

using namespace std::chrono_literals;

// Zone y has the majority, and never changes. Zone z has one directory, which does not either.
class MovingFleet : node::NodeCluster {
 public:
  static constexpr std::size_t directories = 3, subscriber = 3, first_agent = 14, first_mover = 22,
                               machines = 27;

  explicit MovingFleet(std::uint64_t seed)
      : NodeCluster({.seed = seed,
                     .nodes = machines,
                     .backbones = true,
                     .encrypted = true,
                     .compress = false,
                     .shards = seed % 4 == 0 ? 2u : 1u,
                     .log_store_bytes = 256u << 10,
                     .stats_interval = {},
                     .checked = false}),
        random_(seed),
        has_partitions_(seed % 3 == 1) {}

  void run() {
    for (std::size_t machine = 0; machine < first_agent; ++machine) boot(machine);
    run_for(10s);
    for (std::size_t agent = first_agent; agent < first_mover; ++agent) {
      boot(agent);
      run_for(1500ms);
      if (const std::size_t mover = agent - first_agent + first_mover; mover < machines)
        boot(mover);
      run_for(500ms);
    }
    ASSERT_TRUE(all_ready());
    run_for(5s);
    for (int steps = 0; steps < 50; ++steps) {
      step();
      run_for(random_.below(random_.chance(0.6) ? 300 : 3'000) * 1ms);
    }
    world.links().heal_all();
    run_for(downtime_min);
    if (std::ranges::none_of(running(first_agent, first_mover), [](auto) { return true; }))
      boot(first_agent);
    run_for(has_partitions_ ? 2min : 1min);  // a member seeks a missing event for a minute
    check_members();
    check_events();
    check_counts();
    for (std::size_t machine = first_agent; machine < machines; ++machine) {
      if (host(machine) == nullptr) boot(machine);
    }
    run_for(1min);
    check_members();
    for (const incidents::Incident& open : host(0)->node.incident_list.report().open)
      ADD_FAILURE() << "all machines run, but an incident is open: " << json_of(open);
  }
  std::size_t moves = 0;
  std::string history;

 private:
  // A departure is reported well within this time, so that it cannot concern the next run.
  static constexpr Duration downtime_min = 15s;
  // A member that has been ready for this long counts in events and key changes.
  static constexpr Duration spread_time = 3s;
  enum class End : std::uint8_t { none, leave, crash };
  struct Run {
    Instant started{}, ready = Instant::max(), ended{};
    End end = End::none;
    bool was_listed = false;  // by a directory, which otherwise still lists an earlier run
    std::map<std::string, int> received = {};
    std::map<std::string, Instant> entered = {};  // the cells that it has had
    std::size_t gaps = 0;
    std::vector<member::CallbackHandle> watches = {};
  };
  struct Sent {
    std::string name, cell;  // without a cell, it is for the fleet
    Instant at;
    std::shared_ptr<Run> sender;
  };
  struct Sender final : member::EventSender {
    void on_done(const Error&, std::string_view) override {}
    void on_space() override {}
  };

  static std::string name_of(std::size_t machine) { return sim::name_of(sim::node_id(machine)); }
  const std::string& cell_of(std::size_t machine) {
    return host(machine)->node.tags.get().at(cell_tag);
  }
  void note(std::string_view what, std::size_t machine) {
    history += member::format_text("{} ms: {} {} in {}\n", world.now().time_since_epoch() / 1ms,
                                   name_of(machine), what, cell_of(machine));
  }
  std::vector<std::size_t> running(std::size_t first = 0, std::size_t end = machines) {
    std::vector<std::size_t> all;
    for (std::size_t machine = first; machine < end; ++machine) {
      if (runs_[machine] && runs_[machine]->end == End::none) all.push_back(machine);
    }
    return all;
  }
  bool lists_fleet(std::size_t machine) const {
    return machine <= subscriber || (machine >= first_mover && machine % 2 == 0);
  }

  void boot(std::size_t machine) {
    const bool is_fixed = machine < first_agent;
    node::NodeSetup setup{.options = {.tags = {{"svc.web", "80"}},
                                      .zone = is_fixed && machine != 2 ? "y" : "z",
                                      .retry_join = {"n000", "n001"}},
                          .cell = FleetOptions{.cell = !is_fixed               ? "auto"
                                                       : machine < directories ? name_of(machine)
                                                                               : "y",
                                               .directory = machine < directories,
                                               .cell_size = 3}};
    setup.options.detect = "1s";
    if (machine >= first_mover) setup.options.tags[bridge_tag] = bridge_never;
    if (machine >= directories && lists_fleet(machine)) setup.cell->subscriptions = {"svc.web"};
    if (random_.chance(0.5)) world.restore(sim::node_id(machine), {});
    node::NodeHost& process = start(machine, std::move(setup));
    Run& run = *(runs_[machine] = std::make_shared<Run>(world.now()));
    run.entered[cell_of(machine)] = world.now();
    note("starts", machine);
    process.event_hook = [this, &run, &process](const Event& event) {
      if (run.ready == Instant::max() && process.ready()) run.ready = world.now();
      run.gaps += event.as<events::Gap>() != nullptr;
      if (const auto* const user = event.as<events::User>(); user != nullptr && !user->auxiliary)
        ++run.received[std::string(user->name)];
      if (const auto* const query = event.as<events::Query>(); query && query->name[0] == 'q') {
        EXPECT_EQ(++run.received[std::string(query->name)], 1) << query->name << " has run twice";
      }
    };
    run.watches.push_back(
        process.cell->assigned.add([this, &run, machine](const std::string& cell) {
          moves += run.ready != Instant::max();
          run.entered[cell] = world.now();
          note("is now", machine);
        }));
    if (!lists_fleet(machine)) return;
    run.watches.push_back(process.cell->fleet.view.members().changes().add(
        [this, machine](const auto& change) { on_row(machine, change.event); }));
  }

  void on_row(std::size_t observer, const events::Member& row) {
    Run& subject = *runs_[index_of(*sim::node_with_name(row.name, machines))];
    subject.was_listed |= observer == 0 && row.status == MemberStatus::alive;
    EXPECT_FALSE(host(observer)->cell->fleet.view.is_remote(name_of(observer)))
        << name_of(observer) << " lists itself in another cell";
    if (runs_[observer]->end != End::none || runs_[observer]->ready == Instant::max() ||
        !row.change)
      return;
    EXPECT_NE(row.change, MemberEventKind::reap) << name_of(observer) << " drops " << row.name
                                                 << " at " << world.now().time_since_epoch() / 1ms;
    EXPECT_FALSE(row.change == MemberEventKind::leave && subject.end == End::crash &&
                 subject.was_listed && !has_partitions_ && world.now() > subject.ended + 5s)
        << name_of(observer) << " takes the crash of " << row.name << " for a leave at "
        << world.now().time_since_epoch() / 1ms;
    const bool departs =
        row.change == MemberEventKind::failed || row.change == MemberEventKind::leave;
    // An earlier run that has failed in another cell ends with a leave.
    EXPECT_FALSE(departs && !has_partitions_ && subject.end == End::none &&
                 world.now() - spread_time > subject.ready)
        << name_of(observer) << " lists the running " << row.name << " as " << to_text(row.status)
        << " at " << world.now().time_since_epoch() / 1ms;
  }

  void stop(std::size_t machine, End end) {
    Run& run = *runs_[machine];
    note(end == End::leave ? "leaves" : "crashes", machine);
    run.end = end;
    run.ended = world.now();
    run.watches.clear();
    if (end == End::leave) return begin_exit(machine, sim::Exit::leave, [](const Error&) {});
    random_.chance(0.5) ? cut_power(machine) : crash(machine);
  }

  void step() {
    const auto one_of = [this](const std::vector<std::size_t>& all) {
      return all.empty() ? std::nullopt : std::optional(all[random_.below(all.size())]);
    };
    const End end = random_.chance(0.7) ? End::leave : End::crash;
    const std::uint64_t choice = random_.below(20);
    const std::vector<std::size_t> agents = running(first_agent, first_mover);
    const auto mover = one_of(running(first_mover));
    if (has_partitions_ && random_.chance(0.15)) return partition();
    if (choice < 2) {
      if (const auto agent = one_of(agents)) stop(*agent, end);
    } else if (choice < 4) {
      for (const std::size_t agent : agents) {
        if (mover && cell_of(agent) == cell_of(*mover)) stop(agent, end);
      }
    } else if (choice < 5) {
      if (mover && random_.chance(0.5)) stop(*mover, end);
    } else if (choice < 12) {
      for (std::size_t machine = first_agent; machine < machines; ++machine) {
        if (host(machine) == nullptr && world.now() > runs_[machine]->ended + downtime_min)
          return boot(machine);
      }
    } else if (choice < 18) {
      send(*one_of(running(choice < 14 || running(first_agent).empty() ? 0 : first_agent)),
           choice >= 16);
    } else {
      random_.chance(0.5) ? install_key()
                          : query(mover && random_.chance(0.5) ? *mover : subscriber);
    }
  }

  // Ends the last partition, and may cut off some machines of zone z.
  void partition() {
    world.links().heal_all();
    std::vector<std::uint8_t> sides(2 * machines);
    for (const std::size_t machine :
         random_.chance(0.5) ? running(first_agent) : std::vector<std::size_t>()) {
      if (random_.chance(0.6)) continue;
      sides[machine] = sides[machines + machine] = 1;
      note("is cut off", machine);
    }
    note("sees a change of the partition", 0);
    world.links().split(0, std::move(sides));
  }

  void send(std::size_t machine, bool in_cell) {
    if (!host(machine)->ready()) return;
    const Sent& sent =
        sent_.emplace_back(member::format_text("e{}", sent_.size()),
                           in_cell ? cell_of(machine) : "", world.now(), runs_[machine]);
    note("sends " + sent.name, machine);
    host(machine)->node.submit_event({.name = sent.name},
                                     in_cell ? node::Scope::cell : node::Scope::fleet,
                                     std::make_shared<Sender>());
    host(machine)->member().commands().flush();
  }

  void install_key() {
    const std::string bytes = member::format_text("{}", 1'000'000'000'000'000 + ++keys_);
    if (keys_ > 4 || has_partitions_) return;
    note("installs a key", subscriber);
    const auto done = [this, bytes, began = world.now()](const auto&, const Error& error) {
      for (const std::size_t machine : error.empty() ? running() : std::vector<std::size_t>()) {
        EXPECT_TRUE(
            began - spread_time < runs_[machine]->ready ||
            host(machine)->member().keys().keyring().contains(*AesKey::from(as_bytes(bytes))))
            << name_of(machine) << " lacks the key of " << began.time_since_epoch() / 1ms;
      }
    };
    host(subscriber)
        ->node.request_keys(member::KeyChange::install, member::base64_encode(bytes), done);
    host(subscriber)->member().commands().flush();
  }

  void query(std::size_t sender) {
    if (!host(sender)->ready()) return;
    member::QueryParams params{.name = member::format_text("q{}", ++queries_)};
    note("sends " + params.name, sender);
    const auto acks = std::make_shared<std::set<std::string>>();
    const auto is_complete = std::make_shared<bool>(!has_partitions_);
    const auto done = [=, this, began = world.now(), run = runs_[sender]] {
      *is_complete &= run->end == End::none;
      for (const std::size_t machine : *is_complete ? running() : std::vector<std::size_t>()) {
        EXPECT_TRUE(began - spread_time < runs_[machine]->ready || acks->contains(name_of(machine)))
            << name_of(machine) << " has missed the query of " << began.time_since_epoch() / 1ms;
      }
    };
    member::QueryCallbacks callbacks;
    callbacks.on_ack = [acks](std::string_view from) { acks->emplace(from); };
    callbacks.on_incomplete = [is_complete](std::string_view, std::string_view) {
      *is_complete = false;
    };
    callbacks.on_done = done;
    params.want_acks = true;
    params.timeout = 2s;
    host(sender)->node.send_query(params, node::Scope::fleet, callbacks, [](const Error&) {});
    host(sender)->member().commands().flush();
  }

  void check_members() {
    for (const std::size_t observer : running()) {
      EXPECT_EQ(host(observer)->node.status().not_ready, "") << name_of(observer);
      for (std::size_t subject = 0; subject < machines && lists_fleet(observer); ++subject) {
        const auto row =
            host(observer)->members().find(name_of(subject)).value_or(member::MemberView{});
        EXPECT_EQ(member::is_live_status(row.status), runs_[subject]->end == End::none)
            << name_of(observer) << " lists " << name_of(subject) << " as " << to_text(row.status);
        if (runs_[subject]->end != End::none) continue;
        EXPECT_TRUE(row.status == MemberStatus::alive &&
                    find_tag(row.tags, cell_tag) == cell_of(subject))
            << name_of(observer) << " has an outdated row of " << name_of(subject);
      }
    }
  }

  void check_events() {
    for (const std::size_t machine : running()) {
      Run& run = *runs_[machine];
      for (const Sent& sent : sent_) {
        const int copies = run.received[sent.name];
        const bool may_be_lost =
            sent.sender->end == End::crash || (has_partitions_ && run.gaps > 0) ||
            (has_partitions_ && sent.sender->end != End::none) || sent.at - spread_time < run.ready;
        const bool is_due = sent.cell.empty() && !may_be_lost;
        const auto entered = run.entered.find(sent.cell);
        const bool is_allowed = sent.cell.empty() || (entered != run.entered.end());
        EXPECT_TRUE(copies >= is_due && copies <= is_allowed)
            << name_of(machine) << " has " << copies << " copies of " << sent.name
            << ", and gaps: " << run.gaps;
      }
    }
  }

  void check_counts() {
    CellList::Result cells;
    fleet::Node& client = host(subscriber + 1)->cell->fleet;
    client.cells.fetch_counts([&](const CellList::Result& result) { cells = result; });
    run_for(5s);
    ASSERT_TRUE(cells);
    std::size_t alive = 0, unreachable = 0, failed = 0, affected = 0;
    for (const CellInfo& cell : *cells)
      (cell.bridges.empty() ? unreachable : alive) += cell.summary.alive;
    // A directory may have missed a run that was short, or a leave.
    for (std::size_t machine = 0; machine < machines; ++machine) {
      const auto lists_failed = [&](std::size_t directory) {
        return host(directory)
                   ->members()
                   .find(name_of(machine))
                   .value_or(member::MemberView{})
                   .status == MemberStatus::failed;
      };
      failed += runs_[machine]->end == End::crash ||
                std::ranges::any_of(std::views::iota(0uz, directories), lists_failed);
    }
    for (const incidents::Incident& open : host(0)->node.incident_list.report().open)
      affected += open.affected;
    EXPECT_EQ(alive, running().size());
    EXPECT_LE(unreachable, failed);
    EXPECT_LE(affected, failed);
  }

  sim::Random random_;
  const bool has_partitions_;  // then running members may fail, and a leave may lose events
  std::array<std::shared_ptr<Run>, machines> runs_;
  std::vector<Sent> sent_;
  std::uint64_t keys_ = 0, queries_ = 0;
};

TEST(RandomMoves, KeepMembersEventsQueriesKeysAndCounts) {
  constexpr std::uint64_t batch_size = 8;
  const auto batch = static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed));
  std::size_t moves = 0;
  for (std::uint64_t seed = batch * batch_size; seed < (batch + 1) * batch_size; ++seed) {
    SCOPED_TRACE(seed);
    MovingFleet fleet(seed);
    fleet.run();
    ASSERT_FALSE(HasFailure()) << fleet.history;
    moves += fleet.moves;
  }
  EXPECT_GE(moves, batch_size);
}

}  // namespace
}  // namespace starling::fleet
