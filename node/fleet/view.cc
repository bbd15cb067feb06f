#include "node/fleet/view.h"

#include <algorithm>
#include <ranges>

#include "core/base/backoff.h"
#include "core/swim/versions.h"
#include "node/fleet/request_server.h"
#include "node/fleet/table_check.h"
#include "node/incidents/path_gossip.h"
#include "node/member/base/address_text.h"
#include "node/order/host.h"

namespace starling::fleet {

namespace {

using Testimony = LeaveWitnesses::Testimony;

constexpr Duration feed_retry_delay = std::chrono::milliseconds(500);
// A new bridge refuses feeds until it has its tables, which normally takes milliseconds.
constexpr Backoff feed_backoff{feed_retry_delay / 8, 2 * feed_retry_delay};
// More concurrent snapshots would overflow the directory's socket buffer.
constexpr std::ptrdiff_t loading_feeds_max = 256;
// One directory serves all copies, and queues each at once.
constexpr std::ptrdiff_t copying_feeds_max = 16;
constexpr std::uint32_t copy_attempts = 3;
constexpr std::size_t directories_max = 256, subscribers_max = 4096, duplicate_checks_max = 1024;
// Longer than a roll call of a live cell, and much shorter than that of a silent one.
constexpr Duration feed_probe_delay = std::chrono::milliseconds(300);
// Before a warning. They take longer than a directory needs to load a million rows.
constexpr std::uint32_t subscription_attempts = 32;
// Longer than a bridge's ping by datagram and by stream.
constexpr Duration inquiry_turn = std::chrono::seconds(3);
// Longer than a call to a silent member.
constexpr Duration duplicate_check_interval = std::chrono::seconds(10);
// The members of a cell that has left, and those that a snapshot lacks, stay listed for at least
// this long.
constexpr Duration left_cell_time = std::chrono::minutes(1);
// After a partition, the feed that has a leave can return before the one that has its revocation.
constexpr Duration relay_delay = 4 * feed_retry_delay;
// Far more than the rows of any cell.
constexpr std::size_t cell_rows_bytes_max = 64u << 20;
// Per feed. A server that contradicts more failures is on another side of its cell, and not late.
constexpr std::size_t held_rows_max = 256;
// In the roll calls of all cells that are larger than a sample.
constexpr std::size_t called_members_max = 8192;
// A roll call likewise needs an eighth of a large cell.
constexpr std::size_t dialed_serf_members_max = 8;
// Each dial makes a Serf member log an error.
constexpr Duration serf_dial_interval = std::chrono::seconds(15);
// The concurrent calls per cell. Each waits for a broadcast, and further ones wait for it.
constexpr std::size_t forced_leaves_max = 64;
// Per feed_retry_delay.
constexpr std::size_t row_requests_max = 1024;
// On average per left_cell_time. A departed member may return without its subscribed tag.
constexpr std::size_t departed_requests_max = 64;
// About a quarter of a millisecond with a million rows.
constexpr std::size_t applied_rows_max = 64;
// Between the times at which two directories save one change.
constexpr std::uint64_t saving_skew_s = 2;
// Per feed_retry_delay, so that a search of a million rows takes about a minute.
constexpr std::size_t searched_rows_max = 8192;

// Such a member ignores roll calls.
bool is_serf_member(const member::MemberView& row) {
  return row.versions.abilities == 0;
}

std::uint32_t seconds_of(Instant time) {
  return static_cast<std::uint32_t>(time.time_since_epoch() / std::chrono::seconds(1));
}

bool declines_bridge(const member::MemberView& row) {
  return find_tag(row.tags, bridge_tag) == bridge_never;
}

bool is_duplicate(const member::MemberView& listed, const member::MemberView& rival) {
  return listed.status == MemberStatus::alive && listed.endpoint != rival.endpoint;
}

std::optional<MemberEventKind> change_between(MemberStatus before, MemberStatus after) {
  if (after == MemberStatus::none) return MemberEventKind::reap;
  if (after == before) return MemberEventKind::update;
  // The departure may be a day old. A flat cluster reports none of a member that it has not listed.
  if (before == MemberStatus::none && !member::is_live_status(after)) return std::nullopt;
  if (after == MemberStatus::failed) return MemberEventKind::failed;
  if (after == MemberStatus::left) return MemberEventKind::leave;
  if (!member::is_live_status(before)) return MemberEventKind::join;
  return std::nullopt;
}

}  // namespace

std::vector<Endpoint> View::Feed::live_bridges() const {
  std::vector<Endpoint> live;
  for (const auto& [name, bridge] : bridges) {
    if (bridge.live) live.push_back(bridge.gossip);
  }
  return live;
}

std::set<Endpoint> View::Feed::published_members() const {
  std::set<Endpoint> all;
  for (const auto& [name, bridge] : bridges) {
    all.insert(bridge.gossip);
    all.insert_range(bridge.summary.successors);
  }
  return all;
}

void View::Feed::forget(const Endpoint& member) {
  orphans.erase(member);
  if (state == CellState::live) return;
  std::erase(present, member);
  if (state > CellState::silent) roll_call = nullptr;  // it may have acked already
}

// A member that has exited is on neither side, so it breaks a tie.
bool View::Feed::is_loss_confirmed() const {
  return loaded && (loss == Loss::by_majority || (loss == Loss::by_exit && tied));
}

View::View(Topology& topology, Channels& channels, Roster& roster, RollCalls& roll_calls,
           CellMajority& majority)
    : relayed_leaves(topology, channels,
                     [this](const std::string& leaves) {
                       cell_server_.send_to_all(leaves);
                       if (directory_server_) relays_.after(relay_delay);
                     }),
      topology_(topology),
      channels_(channels),
      roster_(roster),
      roll_calls_(roll_calls),
      majority_(majority),
      context_(topology.cell().context()),
      cell_server_(context_, topology.cell().mirror(),
                   [this](const auto& row) { return exported(row, false); }),
      departed_peers_server_(channels, {.kind = ChannelKind::departed_peers,
                                        .calls_max = 16,
                                        .handler =
                                            [this](Bytes tenure, const auto& reply) {
                                              serve_departed_peers(tenure, *reply);
                                            }}),
      connect_(context_, [this] { connect_feeds(); }),
      apply_(context_, [this] { resume_feeds(); }),
      probe_(context_, [this] { probe_feeds(); }),
      recheck_(context_, [this] { check_duplicates(); }),
      relays_(context_, [this] { apply_relayed_leaves(); }) {
  confirmations_ = majority.changes.add([this](std::string_view name) {
    cell_server_.send_row(name);
    if (directory_server_) export_verdict(name);
  });
  witnesses_.is_former_peer = std::bind_front(&Topology::is_former_peer, &topology);
  yielded_ = majority.yielded.add([this] {
    cell_server_.disconnect_all();
    if (directory_server_) directory_server_->disconnect_all();
  });
  const FleetOptions& options = topology.options();
  channels.listen(ChannelKind::cell_feed, [this](std::shared_ptr<Channel> channel) {
    if (!topology_.has_cell_table() || majority_.yields() || !relayed_leaves.is_loaded()) return;
    relayed_leaves.send_all([&](const std::string& leave) { channel->send(leave); });
    cell_server_.accept(std::move(channel), directories_max);
  });
  if (!options.directory && options.subscriptions.empty()) return;

  complete_ = false;
  loading_ = true;
  rows_ = std::make_unique<member::MembersMirror>(options.directory ? options.rows_max : 0,
                                                  options.seed);
  failures_ = std::make_unique<FleetMajority>(
      topology.cell(), roll_calls,
      FleetMajority::Callbacks{.sample = [this] { return sample_voters(); },
                               .on_verdict = std::bind_front(&View::on_verdict, this)});
  cell_rows_ = topology.cell().mirror().changes().add(
      [this](const auto& change) { apply_own_row(change.event.name); });
  connect_.after({});
  late_.emplace(context_, roll_calls, [this](const FeedRow& row) {
    const Source& source = sources_[*rows_->row_of(row.name)];
    accept_row(*source.feed, source.attempt, row);
  });
  if (!options.directory) {
    feeds_.try_emplace("");
    return;
  }
  directory_server_ = std::make_unique<FeedServer>(
      context_, *rows_, [this](const auto& row) { return exported(row, true); },
      std::bind_front(&View::judge_missing, this));
  channels.listen(ChannelKind::subscription, [this](std::shared_ptr<Channel> channel) {
    if (complete() && !majority_.yields())
      directory_server_->accept(std::move(channel), subscribers_max);
  });
  notices_.emplace(channels, topology.cell(), *rows_, std::bind_front(&View::on_notice, this));
  exits_.emplace(topology, [this] { connect_.after({}); });
  const auto judge = [this](Bytes cell, const std::shared_ptr<Reply>& reply) {
    const auto feed = feeds_.find(as_text(cell));
    if (feed == feeds_.end()) return reply->finish(cell_unknown);
    const bool responds = feed->second.state <= CellState::silent ||
                          !feed->second.present.empty() ||
                          feed->second.serf == SerfMembers::running;
    const bool failed = feed->second.state >= CellState::failed && !responds;
    if (!failed) reply->send(responds ? cell_responds : "retained");
    reply->finish(failed && !feed->second.loaded ? cell_unknown : "");
  };
  failure_server_.emplace(channels,
                          CallServer::Options{.kind = ChannelKind::cell_failure, .handler = judge});
  const auto serve = [this](Bytes cell, const auto& reply) { serve_rows(cell, *reply); };
  rows_server_.emplace(channels,
                       CallServer::Options{.kind = ChannelKind::cell_rows, .handler = serve});
  const auto list = [this](Bytes cell, const auto& reply) { serve_leaves(cell, *reply); };
  leaves_server_.emplace(channels,
                         CallServer::Options{.kind = ChannelKind::cell_leaves, .handler = list});
  const auto name = [this](Bytes cell, const auto& reply) { serve_failures(cell, *reply); };
  failures_server_.emplace(
      channels, CallServer::Options{.kind = ChannelKind::confirmed_failures, .handler = name});
  decliners_server_.emplace(
      channels, CallServer::Options{
                    .kind = ChannelKind::decliners,
                    .available = [this] { return complete(); },
                    .handler = [this](Bytes, const auto& reply) { serve_decliners(*reply); }});
  departed_.state = CellState::left;
  departed_server_.emplace(
      channels,
      CallServer::Options{
          .kind = ChannelKind::departed_rows,
          .accepts = [this] { return has_departed_ || saved_at_s != 0; },
          .handler = [this](Bytes at, const auto& reply) { serve_departed(at, *reply); }});
  backbone_ = topology.backbone_changes.add([this](member::Member* backbone) {
    if (backbone == nullptr) return;
    backbone_rows_ = backbone->mirror().changes().add(
        [this](const auto& change) { on_backbone_member(change.event); });
  });
}

FeedRow View::exported(const member::MemberView& row, bool merged) const {
  FeedRow result{row};
  const auto index = merged ? rows_->row_of(row.name) : std::nullopt;
  if (index && *index < sources_.size() && sources_[*index].feed != nullptr) {
    const Source& source = sources_[*index];
    const Instant now = context_.host.now();
    result.retained = row.status == MemberStatus::failed && source.retained;
    const bool is_recent = !source.unconfirmed && source.attempt == source.feed->attempts &&
                           source.feed->heard_at >= now - Channels::timeout;
    result.age_ms = is_recent ? static_cast<std::uint16_t>((now - source.feed->heard_at) /
                                                           std::chrono::milliseconds(1))
                              : FeedRow::age_unknown;
  } else if (index && !topology_.cell().mirror().row_of(row.name)) {
    result.age_ms = FeedRow::age_unknown;  // store() has yet to set the source
  } else if (row.status == MemberStatus::failed && majority_.is_unconfirmed(row.name)) {
    result.retained = majority_.retains();
    if (!result.retained) result.status = MemberStatus::alive;
    result.age_ms = FeedRow::age_unknown;
  } else if (index) {
    result.retained = row.status == MemberStatus::failed && retains(*index);
  }
  // Without a bridge, such a member may have moved; see is_late_failure().
  if (!merged && result.status == MemberStatus::failed && declines_bridge(row) &&
      topology_.ranked_bridges().empty())
    result.age_ms = FeedRow::age_unknown;
  // Subscribers would report each brief retention as stale.
  if (merged && failures_->verdict(row.name) == FleetMajority::Verdict::pending) {
    result.status = MemberStatus::alive;
    result.retained = false;
    result.age_ms = FeedRow::age_unknown;
  }
  return result;
}

// Samples systematically in the order of the cells, which keeps the share of each zone. A
// subscriber cannot weigh cells, so it asks the agents that it knows in other cells. Its own cell's
// failures then need no directory, but its directory overrules the result.
FleetMajority::Voters View::sample_voters() {
  FleetMajority::Voters voters;
  const FleetOptions& options = topology_.options();
  const auto add = [&](const Endpoint& agent) {
    if (agent != options.advertise && voters.agents.size() < RollCall::agents_max &&
        std::ranges::count(voters.agents, agent) == 0)
      voters.agents.push_back(agent);
  };
  if (!options.directory) {
    std::ranges::for_each(roster_.directories(), add);
    for (const Contact& contact : topology_.current_contacts()) {
      if (contact.cell != options.cell) add(contact.gossip);
    }
  }
  std::size_t missing = 0, known = options.directory ? own_votes_.weight : 0;
  for (const auto& [cell, feed] : feeds_) {
    known += feed.weight;
    missing += options.directory ? missing_hosts(feed) : 0;
  }
  const std::size_t step =
      (known + missing) / std::max<std::size_t>(RollCall::agents_max - voters.agents.size(), 1) + 1;
  voters.unknown = missing / step;
  std::size_t skip = step / 2;
  const auto visit = [&](std::uint32_t index) {
    if (!sources_[index].votes) return;
    if (skip > 0) return void(--skip);
    if (sources_[index].cell_only) return;  // it ignores roll calls, so the next agent votes
    const member::MemberView row = row_at(index);
    if (is_serf_member(row)) return;
    skip = step - 1;
    if (failures_->verdict(row.name) != FleetMajority::Verdict::confirmed) {
      ++voters.failed;
    } else {
      add(row.endpoint);
    }
  };
  for (const auto& [cell, feed] : feeds_) {
    if (skip >= feed.weight) {
      skip -= feed.weight;
    } else {
      std::ranges::for_each(feed.rows, visit);
    }
  }
  if (!options.directory || skip >= own_votes_.weight) return voters;
  member::MembersMirror::Walk walk;
  topology_.cell().mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    if (const auto index = rows_->row_of(row.name); index && sources_[*index].feed == nullptr)
      visit(*index);
  });
  return voters;
}

void View::on_verdict(const std::string& name, FleetMajority::Verdict verdict) {
  const std::uint32_t index = *rows_->row_of(name);
  const bool confirmed = verdict == FleetMajority::Verdict::confirmed;
  if (confirmed) apply_verdict(index);
  if (!directory_server_) {
    if (!confirmed) outdated_.insert(name);  // the directory's row may have preceded the failure
  } else if (!confirmed || sources_[index].feed == nullptr) {
    export_verdict(name);
  }
}

void View::export_verdict(std::string_view name) {
  directory_server_->send_row(name);
  const auto index = rows_->row_of(name);
  if (!index || sources_[*index].feed != nullptr || !failures_->has_majority()) return;
  const FeedRow row = exported(row_at(*index), true);
  if (row.status == MemberStatus::failed && !row.retained) confirmed_failures.notify(*index);
}

void View::apply_directory_verdict(const FeedRow& row) {
  const auto index = rows_->row_of(row.name);
  if (!index || sources_[*index].feed != nullptr) return;
  if (row_at(*index).status == MemberStatus::failed) {
    row.retained ? failures_->retain(row.name) : failures_->remove(row.name);
    apply_verdict(*index);
  }
  // Without another cell, the directory knows no more than this agent.
  const Feed& feed = feeds_.at("");
  if (!row.retained && (feed.weight > feed.retained || topology_.knows_other_cells()))
    confirmed_failures.notify(*index);
}

void View::apply_verdict(std::uint32_t index) {
  Source source = sources_[index];
  source.asks_fleet = true;
  store(source, row_at(index), index);
}

bool View::is_remote(std::string_view name) const {
  const auto index = rows_ ? rows_->row_of(name) : std::nullopt;
  return index && *index < sources_.size() && sources_[*index].feed != nullptr;
}

bool View::remembers(std::string_view name) const {
  if (!is_remote(name)) return false;
  const Source& source = sources_[*rows_->row_of(name)];
  return source.feed->current && source.attempt != source.feed->attempts;
}

std::vector<std::string> View::remembered(std::string_view name) const {
  std::vector<std::string> names;
  if (!rows_ || directory_server_) return names;
  const auto add = [&](const member::MemberView& row) {
    if (remembers(row.name) && !member::is_live_status(row.status) &&
        !row.name.starts_with(cell_name_prefix))
      names.emplace_back(row.name);
  };
  if (!name.starts_with(cell_name_prefix)) {
    add(rows_->find(name).value_or(member::MemberView{}));
    return names;
  }
  for (const std::uint32_t index : feeds_.at("").rows) {
    const member::MemberView row = row_at(index);
    if (find_tag(row.tags, cell_tag) == name.substr(cell_name_prefix.size())) add(row);
  }
  return names;
}

std::vector<Endpoint> View::starling_members(std::string_view cell) const {
  const auto feed = feeds_.find(cell);
  if (feed == feeds_.end()) return {};
  std::deque<Endpoint> all;
  for (const std::uint32_t index : feed->second.rows) {
    const member::MemberView row = row_at(index);
    if (row.status != MemberStatus::alive || is_serf_member(row)) continue;
    const bool lacks = (row.versions.abilities & (ability_lacks_kv | ability_lacks_ordering)) != 0;
    all.insert(lacks ? all.end() : all.begin(), row.endpoint);
  }
  return {all.begin(), all.end()};
}

member::MemberView View::row_at(std::uint32_t index) const {
  member::MemberView row;
  member::MembersMirror::Walk walk(index);
  rows_->visit_more(walk, 1, [&](const member::MemberView& found) { row = found; });
  return row;
}

// Returns the hosts of a cell that count in a majority, but whose rows have not been loaded.
std::size_t View::missing_hosts(const Feed& feed) const {
  const bool expired =
      feed.state >= CellState::retained && context_.host.now() >= feed.state_at + minority_time;
  if (feed.loaded || expired || feed.loss != Loss::unconfirmed) return 0;
  std::size_t size = std::max(feed.weight, feed.bridges.size());
  for (const auto& [name, bridge] : feed.bridges) size = std::max(size, bridge.summary.hosts);
  return size - feed.weight;
}

std::size_t View::live_hosts() const {
  std::size_t hosts = own_votes_.weight - own_votes_.retained;
  for (const auto& [cell, feed] : feeds_) hosts += feed.weight - feed.retained;
  return hosts;
}

void View::judge_missing(const MissingRow& row, const FeedServer::Respond& respond) {
  if (!has_snapshots_) return;
  const bool is_own = row.cell == topology_.options().cell;
  // A directory that has never heard of the cell may be on a side whose bridges have all restarted.
  const auto feed = feeds_.find(row.cell);
  const bool is_known = feed != feeds_.end() &&
                        (!feed->second.is_forgotten || feed->second.loaded ||
                         feed->second.loss != Loss::unconfirmed || !feed->second.bridges.empty());
  const RowKind unproven =
      partial() || (row.retained && !is_own && !is_known) ? RowKind::cut_off : RowKind::unknown;
  const bool is_relayed = relayed_leaves.has(row);
  if (row.retained) return respond(is_relayed ? RowKind::left : unproven);
  const auto judge = [=](Testimony testimony) {
    respond(testimony != Testimony::none || is_relayed ? RowKind::left : unproven);
    if (testimony == Testimony::reaped) respond(RowKind::row);
  };
  witnesses_.ask(row.name, witnesses_in(row.cell), judge);
}

std::vector<Endpoint> View::witnesses_in(std::string_view cell) const {
  std::vector<Endpoint> peers;
  const auto completes_peers = [&](const member::MemberView& peer) {
    if (peer.status == MemberStatus::alive && !is_serf_member(peer)) peers.push_back(peer.endpoint);
    return peers.size() == LeaveWitnesses::asked_max;
  };
  if (cell == topology_.options().cell) {
    topology_.cell().mirror().any_of({.statuses = {MemberStatus::alive}}, completes_peers);
  } else if (const auto feed = feeds_.find(cell); feed != feeds_.end() && feed->second.current) {
    for (const std::uint32_t index : feed->second.rows) {
      if (!sources_[index].cell_only && completes_peers(row_at(index))) break;
    }
    // Their rows may be held.
    for (const Endpoint& bridge : feed->second.live_bridges()) {
      if (std::ranges::count(peers, bridge) == 0) peers.push_back(bridge);
    }
  }
  return peers;
}

// A bridge that has started since a member's leave has no row of it, but older members do.
void View::seek_missed_leaves(const Feed& feed) {
  const std::vector<Endpoint> peers = witnesses_in(feed.cell);
  for (const std::uint32_t index : feed.failed) {
    if (sources_[index].attempt == feed.attempts) continue;
    const std::string name(row_at(index).name);
    witnesses_.ask(name, peers, [this, name](Testimony testimony) {
      if (testimony != Testimony::none && remembers(name)) force_leave(name, false);
      if (testimony == Testimony::reaped && remembers(name)) force_leave(name, true);
    });
  }
}

void View::update_status() {
  const bool directory = topology_.options().directory;
  bool loaded = !directory || (topology_.connected() && topology_.has_cell_table()),
       usable = loaded;
  loaded &= !directory || relayed_leaves.is_loaded();
  stale_ = false;
  std::size_t missing = 0;
  for (const auto& [cell, feed] : feeds_) {
    loaded &= feed.loaded || feed.state > CellState::copying;
    missing += missing_hosts(feed);
    usable &= !feed.refused;
    stale_ |= !feed.current && feed.state <= CellState::silent;
  }
  if (directory && loaded) {
    const Instant now = context_.host.now();
    if (missing >= live_hosts() && !std::exchange(partial_until_, now + recovery_time)) {
      context_.log.refused("partial directory")
          .warn(
              "fleet: Most members do not respond, and no other directory has their rows, so "
              "lookups are stale and omit them: missing={}; check the network",
              missing);
    }
    if (missing == 0 || now >= partial_until_) partial_until_.reset();
  }
  has_snapshots_ = loaded;
  if (loaded) feeds_loaded_ = feeds_.size();
  // A new cell does not interrupt lookups, but a merge with a larger fleet does.
  complete_ = usable && (loaded || (complete_ && feeds_.size() <= 2 * feeds_loaded_ + 1));
  loading_ = !complete_ && (loading_ || usable);
}

std::vector<std::string> View::unreachable_cells() const {
  std::vector<std::string> cells;
  for (const auto& [cell, feed] : feeds_) {
    if (!feed.bridges.empty() && feed.live_bridges().empty()) cells.push_back(cell);
  }
  return cells;
}

std::vector<std::string> View::failed_in_silent_cell(std::string_view cell) const {
  const auto feed = feeds_.find(cell);
  if (feed == feeds_.end() || feed->second.state < CellState::retained) return {};
  std::vector<std::string> names;
  for (const std::uint32_t index : feed->second.rows) {
    const member::MemberView row = row_at(index);
    if (row.status == MemberStatus::failed && !incidents::is_hosted(row.versions))
      names.emplace_back(row.name);
  }
  return names;
}

std::vector<View::FailedHost> View::failed_hosts() const {
  std::vector<FailedHost> hosts;
  const auto add = [&](const Feed& feed) {
    for (const std::uint32_t index : feed.failed) {
      const member::MemberView row = row_at(index);
      const std::chrono::seconds age(seconds_of(context_.host.now()) - sources_[index].departed_s);
      if (!incidents::is_hosted(row.versions))
        hosts.push_back({row, feed.cell, age, retains(index)});
    }
  };
  add(departed_);
  for (const auto& [cell, feed] : feeds_) {
    if (feed.state == CellState::live || feed.state == CellState::left) add(feed);
  }
  return hosts;
}

void View::visit_agents(std::string_view cell,
                        const std::function<void(const member::MemberView&)>& visit) const {
  if (const auto feed = feeds_.find(cell); feed != feeds_.end()) {
    for (const std::uint32_t index : feed->second.rows) {
      if (!sources_[index].cell_only && !is_serf_member(row_at(index))) visit(row_at(index));
    }
  } else if (cell == topology_.options().cell) {
    member::MembersMirror::Walk walk;
    topology_.cell().mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
      if (topology_.can_bridge(row) && !is_serf_member(row)) visit(row);
    });
  }
}

bool View::force_leave_cell(std::string_view cell, bool prune) {
  const std::size_t before = rows_->size();
  const auto is_in_cell = [&](std::uint32_t row) {
    return find_tag(row_at(row).tags, cell_tag) == cell;
  };
  const auto feed = feeds_.find(cell);
  if (feed != feeds_.end()) feed->second.is_forced_out = true;
  for (const std::uint32_t index : prune ? departed_.rows : std::vector<std::uint32_t>()) {
    if (is_in_cell(index)) apply({&departed_}, {.name = row_at(index).name});
  }
  if (feed == feeds_.end() || feed->second.state < CellState::retained)
    return rows_->size() < before;
  // The backbone does not show this if the bridges had left by themselves.
  for (const std::uint32_t index : prune ? std::set<std::uint32_t>() : feed->second.failed) {
    member::MemberView row = row_at(index);
    row.status = MemberStatus::left;
    apply({&feed->second, sources_[index].attempt}, row);
  }
  if (!prune) return false;
  ++feed->second.attempts;
  expire_rows(feed->second, CellState::removed, true);
  return rows_->size() < before;
}

bool View::force_leave(std::string_view name, bool prune) {
  if (directory_server_ && !rows_->row_of(name)) {
    directory_server_->send_to_subscribers(prune ? encode_row({.name = name})
                                                 : encode_name(RowKind::left, name));
  }
  if (name.starts_with(cell_name_prefix)) {
    for (const std::string& member : remembered(name)) force_leave(member, prune);
    return directory_server_ && force_leave_cell(name.substr(cell_name_prefix.size()), prune);
  }
  if (!is_remote(name)) return false;
  const std::uint32_t index = *rows_->row_of(name);
  const Source source = sources_[index];
  const bool missing = source.feed->current ? remembers(name) : !source.listed;
  if (source.feed->state < CellState::retained && !missing) return false;
  if (source.feed->state == CellState::retained || source.feed->state == CellState::failed)
    source.feed->forced[std::string(name)] = {prune};
  member::MemberView row = row_at(index);
  row.status = prune ? MemberStatus::none : MemberStatus::left;
  apply({source.feed, source.attempt}, row);
  return true;
}

void View::hand_over_leaves(bool is_acked) {
  for (const auto& [cell, feed] : feeds_) {
    if (directory_server_ && !is_acked && !relayed_leaves.has_own())
      std::ranges::for_each(feed.rows, std::bind_front(&View::relay_leave, this));
  }
  relayed_leaves.hand_over(!is_acked);
}

void View::on_cell_changed() {
  cell_server_.disconnect_all();
  witnesses_.forget_leaves();
  if (!rows_) return;
  Feed& feed = feeds_.at("");
  member::MembersMirror::Walk walk;
  topology_.cell().mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const auto index = rows_->row_of(row.name);
    if (index && sources_[*index].feed == nullptr && sources_[*index].asks_fleet &&
        row.name != topology_.cell().name() && !context_.host.hosts(row.name))
      store({&feed, feed.attempts, retains(*index)}, row, index);
  });
  feed.row_at = context_.host.now();  // the directory may have yet to learn of the failures
  disconnect(feed, {});               // it has ignored the directory's rows of its former cell
  connect_soon();
}

void View::on_backbone_member(const events::Member& event) {
  const std::string name(event.name);
  if (const auto earlier = bridge_cells_.extract(name)) {
    Feed& feed = feeds_[earlier.mapped()];
    feed.bridges.erase(name);
    feed.is_forgotten = is_inherited(event.versions);
  }
  connect_soon();
  const auto row = topology_.backbone()->mirror().find(name);
  if (!row || row->status == MemberStatus::left) return;
  const auto contact = contact_of(*row);
  const std::string cell(find_tag(row->tags, cell_tag).value_or(""));
  if (!contact || cell.empty() || cell == topology_.options().cell) return;
  bridge_cells_[name] = cell;
  if (feeds_[cell].state == CellState::removed) feeds_.erase(cell);
  Feed& feed = feeds_[cell];
  if (event.change == MemberEventKind::join) feed.joined_at = feed.retry_at = context_.host.now();
  // A server that has restarted resets its earlier channel, which would idle until a keepalive.
  if (feed.channel && feed.server == contact->gossip) feed.channel->send({});
  stale_ |= feed.attempts == 0;
  feed.bridges[name] = {contact->gossip, member::is_live_status(row->status), summary_of(*row)};
}

// Each pass visits all cells, so the changes of many cells share one.
void View::connect_soon() {
  connect_.after(std::ssize(feeds_) / 100 * std::chrono::milliseconds(2));
}

void View::connect_feeds() {
  connect_.after(feed_retry_delay);
  const bool directory = topology_.options().directory;
  auto loading = std::ranges::count_if(
      feeds_, [](const auto& entry) { return entry.second.channel && !entry.second.current; });
  auto copies =
      std::ranges::count_if(feeds_, [](const auto& entry) { return entry.second.copy != nullptr; });
  std::size_t called = 0, recalled = 0;  // in live cells, and in lost ones
  for (const auto& [cell, feed] : feeds_) {
    if (feed.roll_call)
      (feed.state == CellState::live ? called : recalled) += feed.roll_call->size();
  }
  const Instant now = context_.host.now();
  update_status();
  // The roster follows the backbone by a poll, and until then may lack all directories.
  if (directory && has_snapshots_ && !has_departed_ && !departed_.copy &&
      roster_.lists(topology_.cell().name()))
    copy_departed();
  if (has_departed_ && !departed_.copy) copy_saved_departures();
  std::erase_if(moved_away_, [this](const std::string& name) {
    const auto row = topology_.cell().mirror().find(name);
    if (!row || row->status != MemberStatus::failed) return true;
    if (is_moving_sequencer(name)) return false;
    context_.commands.send(commands::ForceLeave{.name = name}, {});
    return true;
  });
  if (directory) list_moved_members();
  if (directory) find_moved_members();
  if (!departed_.rows.empty() && (now >= departed_.review_at || is_full())) reap_departed();
  if (directory && retained_rows_ > 0) {
    if (compare_with_half(now - Channels::timeout, true) <= 0) minority_at_ = now;
    if (live_hosts() <= 1) alone_at_ = now;
  }
  for (auto entry = feeds_.begin(); entry != feeds_.end();) {
    Feed& feed = entry->second;
    feed.cell = entry->first;
    dial_serf_members(feed);
    std::vector<Endpoint> servers = directory ? feed.live_bridges() : roster_.directories();
    if (!directory || !servers.empty()) {
      feed.state = CellState::live;
      feed.loss = Loss::unconfirmed;
      feed.is_forced_out = false;
      feed.roll_call = nullptr;
      feed.copy = nullptr;
      feed.present = {feed.server};
      feed.answers = false;
      feed.orphans.clear();
      feed.elsewhere.clear();
    } else if (feed.state == CellState::live) {
      if (!feed.roll_call && now >= feed.state_at + feed_retry_delay) {
        call_roll(feed, called_members_max - std::min(called, called_members_max));
        called += feed.roll_call->size();
      }
      // A cell whose bridges all refuse connections has not merely paused.
      if (feed.roll_call && !feed.roll_call->is_fast() && !feed.bridges.empty() &&
          std::ranges::all_of(feed.bridges,
                              [this](const auto& bridge) { return exits_->refuses(bridge.first); }))
        feed.roll_call->hurry();
      if (feed.channel || !feed.roll_call) servers = feed.present;
    } else if (feed.state == CellState::copying) {
      if (!feed.copy && now >= feed.retry_at && copies++ < copying_feeds_max) copy_rows(feed);
    } else if (feed.state == CellState::removed) {
      // Its name stays for judge_missing(), as long as a subscriber can retain its members.
      entry = now >= feed.state_at + minority_time ? feeds_.erase(entry) : std::next(entry);
      continue;
    } else if (expire_cell(feed)) {
      return connect_.after({});  // one cell per poll, because a zone has hundreds
    } else if (!feed.roll_call && !(feed.present.empty() && feed.orphans.empty())) {
      call_survivors(
          feed, called_members_max - std::min(recalled, called_members_max - RollCall::agents_max));
      recalled += feed.roll_call->size();
    }
    if (feed.current && now >= feed.review_at) {
      review_missing_rows(feed);
      return connect_.after({});
    }
    if (feed.current) request_outdated_rows(feed);
    if (feed.current) repeat_forced_leaves(feed);
    remove_left_bridges(feed);
    const bool has_space_again = feed.refused && !is_full();
    if (feed.channel && (has_space_again || std::ranges::count(servers, feed.server) == 0)) {
      if (!directory && servers.empty()) drain(feed);
      disconnect(feed, {});
      feed.retry_at = now;
    }
    ++entry;
    if (feed.channel || servers.empty()) continue;
    if (now < feed.retry_at) {
      connect_.at(std::max(feed.retry_at, now + feed_backoff.first));
    } else if (loading++ < loading_feeds_max) {
      connect(feed, servers[feed.failures % servers.size()]);
    }
  }
}

bool View::is_moving_sequencer(std::string_view name) const {
  const auto row = rows_->find(name);
  if (!row || row->status != MemberStatus::alive || !find_tag(row->tags, order::sequencer_tag))
    return false;
  const auto listed =
      topology_.connected() ? topology_.backbone()->mirror().find(name) : std::nullopt;
  return !listed || listed->status != MemberStatus::alive ||
         find_tag(listed->tags, cell_tag) != find_tag(row->tags, cell_tag);
}

void View::repeat_forced_leaves(Feed& feed) {
  for (auto& [name, leave] : feed.forced | std::views::take(forced_leaves_max)) {
    if (leave.call || is_moving_sequencer(name)) continue;
    const auto end = [this, &feed, name](std::string_view error) {
      if (!error.empty()) return feed.forced.at(name).call.reset();
      feed.forced.erase(name);
      connect_soon();
    };
    leave.call = std::make_unique<Call>(
        channels_, Call::Options{.kind = ChannelKind::force_leave,
                                 .servers = {feed.server},
                                 .cell = std::string(feed.cell),
                                 .request = encode_fields(CellForceLeave{name, leave.prune}),
                                 .on_end = end});
  }
}

// A bridge that exits before its successor has joined fails on the backbone; see Topology.
void View::remove_left_bridges(const Feed& feed) {
  const auto status_of = [this](std::string_view name) {
    return rows_->find(name).value_or(member::MemberView{}).status;
  };
  // A member that failed with its cell may merely lack a bridge.
  const auto is_vacant = [&] {
    return feed.loaded && feed.weight == 0 &&
           std::ranges::all_of(feed.failed, [this](auto row) { return sources_[row].asks_fleet; });
  };
  for (const auto& [name, bridge] : feed.bridges) {
    if (bridge.live || !topology_.connected()) continue;
    const auto listed = topology_.backbone()->mirror().find(name).value_or(member::MemberView{});
    // The leave of an earlier run, if no row has arrived since.
    const bool is_outdated = status_of(name) == MemberStatus::left && feed.row_at <= feed.joined_at;
    const bool is_replaced = status_of(name) == MemberStatus::left && has_staying_bridge(feed);
    if (!is_inherited(listed.versions) &&
        (is_replaced || (has_departed(feed, name) && !is_outdated && is_vacant())))
      topology_.backbone()->commands().send(commands::ForceLeave{.name = name}, {});
  }
}

// Of bridges that exit together, each directory may see another one fail first.
bool View::has_staying_bridge(const Feed& feed) const {
  return std::ranges::any_of(feed.bridges, [this](const auto& bridge) {
    return bridge.second.live &&
           rows_->find(bridge.first).value_or(member::MemberView{}).status == MemberStatus::alive;
  });
}

bool View::has_departed(const Feed& feed, std::string_view bridge) const {
  const auto index = rows_->row_of(bridge);
  if (!index) return false;
  const MemberStatus status = row_at(*index).status;
  return status == MemberStatus::left ||
         (sources_[*index].feed != &feed && status == MemberStatus::alive &&
          !is_moving_sequencer(bridge));
}

CellSummary View::recount(std::string_view cell, CellSummary last) const {
  const auto found = topology_.options().directory ? feeds_.find(cell) : feeds_.end();
  if (found == feeds_.end() || !found->second.live_bridges().empty()) return last;
  const Feed& feed = found->second;
  if (has_rows(feed)) {
    const std::uint64_t remaining =
        feed.failed.size() + (feed.loaded ? feed.live : feed.present.size());
    last.failed = std::min(last.failed, remaining);
    last.alive = std::min(last.alive, remaining - last.failed);
  } else if (!feed.elsewhere.empty()) {
    // Successors are chosen by hash, so they stand for the members without a published address.
    const auto remains = [&](const Endpoint& at) { return !feed.elsewhere.contains(at); };
    std::set<Endpoint> sample = feed.published_members();
    const std::uint64_t others = last.alive - std::min<std::uint64_t>(last.alive, sample.size());
    std::uint64_t remaining = static_cast<std::uint64_t>(std::ranges::count_if(sample, remains));
    if (sample.size() > feed.bridges.size()) {
      for (const auto& [name, bridge] : feed.bridges) sample.erase(bridge.gossip);
    }
    remaining += others * static_cast<std::uint64_t>(std::ranges::count_if(sample, remains)) /
                 std::max<std::size_t>(sample.size(), 1);
    last.alive = std::min(last.alive, remaining);
  }
  return last;
}

void View::find_moved_members() {
  std::multimap<Endpoint, Feed*> sought;
  for (auto& [cell, feed] : feeds_) {
    if (feed.loaded || feed.state < CellState::retained) continue;
    for (const Endpoint& at : feed.published_members()) {
      if (!feed.elsewhere.contains(at)) sought.emplace(at, &feed);
    }
  }
  if (sought.empty()) return;
  bool has_found = false;
  const auto visit = [&](const member::MemberView& row) {
    if (row.status == MemberStatus::left) return;  // it may precede the move to the lost cell
    for (auto [entry, last] = sought.equal_range(row.endpoint); entry != last; ++entry) {
      if (find_tag(row.tags, cell_tag) != entry->second->cell)
        has_found |= entry->second->elsewhere.insert(row.endpoint).second;
    }
  };
  if (!rows_->visit_more(search_, searched_rows_max, visit)) search_ = {};
  if (has_found) cell_expired.notify();
}

// A sample would miss the few survivors of a large cell. They need long to detect all failures, so
// the directory fails the other members itself.
void View::call_roll(Feed& feed, std::size_t called_max) {
  // A member that moves is alive here until another cell lists it.
  RollCall::Options options{
      .cell = feed.loaded ? RollCall::ever_in(feed.cell) : std::string(feed.cell),
      .agents = {},
      .done = {}};
  const auto is_server = [&](std::uint32_t row) { return row_at(row).endpoint == feed.server; };
  if (feed.channel && (!feed.loaded || std::ranges::any_of(feed.rows, is_server)))
    options.agents = {feed.server};
  options.preferred = options.agents.size();
  for (const auto& [name, bridge] : feed.bridges) {
    options.agents.push_back(bridge.gossip);
    if (!feed.loaded) options.agents.append_range(bridge.summary.successors);
  }
  if (feed.weight > 0) options.interval = RollCall::slow_interval;
  std::vector<Endpoint> agents;  // the members that ack
  for (const std::uint32_t index : feed.rows) {
    const member::MemberView row = row_at(index);
    if (!sources_[index].votes || is_serf_member(row)) continue;
    if (!sources_[index].cell_only) agents.push_back(row.endpoint);
    options.agents.push_back(row.endpoint);
    options.interval = std::min(options.interval, RollCall::interval_for(row.tags));
  }
  feed.interval = options.interval;
  const bool is_large = feed.loaded && agents.size() > RollCall::agents_max;
  if (is_large && !feed.answers && agents.size() <= called_max) {
    options.called_max = static_cast<std::uint16_t>(agents.size());
    options.enough = agents.size() / 8;
    options.preferred = 0;
    options.agents = std::move(agents);
  } else if (is_large && !feed.answers) {
    context_.log.refused("limit:roll_call_members")
        .warn("fleet: Too many cells lack bridges to call all their members: cell={}", feed.cell);
  }
  options.done = [=, this, &feed, enough = options.enough](const std::vector<Endpoint>& present) {
    feed.roll_call = nullptr;
    feed.present = present;
    if (feed.loaded) {  // some may have been listed in another cell meanwhile
      std::set<Endpoint> members;
      for (const std::uint32_t index : feed.rows) members.insert(row_at(index).endpoint);
      for (const auto& [name, bridge] : feed.bridges) members.insert(bridge.gossip);
      std::erase_if(feed.present, [&](const Endpoint& at) { return !members.contains(at); });
    }
    const bool repeats = std::exchange(feed.answers, present.size() >= enough) && is_large;
    if (!feed.answers && !repeats) {
      feed.state = feed.loaded ? CellState::silent : CellState::copying;
      feed.failures = 0;
    }
    connect_.after({});
  };
  feed.state_at = context_.host.now();
  feed.roll_call = std::make_unique<RollCall>(roll_calls_, std::move(options));
  probe_.after(feed_probe_delay);
  accept_notices(feed);
}

// A roll call of survivors takes all its rounds, which paces the next one. Only its ack shows that
// an orphan has returned.
void View::call_survivors(Feed& feed, std::size_t orphans_max) {
  const auto done = [this, &feed](const std::vector<Endpoint>& present) {
    feed.roll_call = nullptr;
    const auto responds = [&](const Endpoint& at) { return std::ranges::count(present, at) > 0; };
    if (!std::ranges::all_of(feed.present, responds)) feed.state = CellState::silent;
    feed.present = present;
    connect_.after({});
    if (present.empty()) return;
    for (const std::uint32_t index : std::vector(feed.rows)) {
      member::MemberView row = row_at(index);
      if (row.status != MemberStatus::failed || !responds(row.endpoint) || !declines_bridge(row))
        continue;
      row.status = MemberStatus::alive;
      apply({&feed, sources_[index].attempt}, row);
    }
  };
  std::vector<Endpoint> agents = feed.present;
  std::ranges::set_difference(feed.orphans, std::set(agents.begin(), agents.end()),
                              std::back_inserter(agents));
  const std::size_t called = std::min(agents.size(), feed.present.size() + orphans_max);
  feed.roll_call = std::make_unique<RollCall>(
      roll_calls_,
      RollCall::Options{.cell = feed.loaded ? RollCall::ever_in(feed.cell) : std::string(feed.cell),
                        .agents = std::move(agents),
                        .preferred = feed.present.size(),
                        .called_max = static_cast<std::uint16_t>(called),
                        .enough = feed.present.empty() ? 1 + called / 32 : called + 1,
                        .interval = feed.present.empty() ? RollCall::slow_interval : feed.interval,
                        .done = done});
}

// Serf members never become bridges, so only a dial shows whether they have outlived the agents.
void View::dial_serf_members(Feed& feed) {
  const Instant now = context_.host.now();
  if (feed.state < CellState::silent || feed.state > CellState::failed) {
    feed.serf = SerfMembers::unknown;
    feed.dial_at = {};
  }
  if (feed.state != CellState::retained && feed.serf != SerfMembers::running) return;
  if (now < feed.dial_at) return;
  feed.dial_at = now + serf_dial_interval;
  std::vector<Endpoint> members;
  for (const std::uint32_t index : feed.failed) {
    const member::MemberView row = row_at(index);
    if (is_serf_member(row) && !sources_[index].asks_fleet) members.push_back(row.endpoint);
  }
  if (members.empty()) return void(feed.serf = SerfMembers::unknown);
  const auto done = [this, cell = std::string(feed.cell), began = feed.dial_at](bool runs) {
    const auto found = feeds_.find(cell);
    if (found == feeds_.end() || found->second.dial_at < began) return;
    found->second.serf = runs ? SerfMembers::running : SerfMembers::silent;
    connect_.after({});
    if (!runs) return;
    context_.log.refused("serf cell")
        .warn("fleet: Serf members run without a bridge: cell={}; start an agent in that cell",
              cell);
  };
  const std::size_t stride = (members.size() - 1) / dialed_serf_members_max + 1;
  exits_->dial_serf_members(members | std::views::stride(stride) | std::ranges::to<std::vector>(),
                            done);
}

// A directory that has started since a cell fell silent takes its rows from another directory. The
// next roll call then includes these members. Without new rows, the cell is silent.
void View::copy_rows(Feed& feed) {
  std::vector<Endpoint> others = roster_.directories();
  std::erase(others, topology_.options().advertise);
  const auto add = [this, &feed](Bytes response) {
    if (const auto row = read_message<FeedRow>(response)) {
      if (row->status != MemberStatus::none) return apply_row(feed, *row);
      return void(feed.forced[std::string(row->name)].prune = true);
    }
    if (!response.empty() && static_cast<RowKind>(response.front()) == RowKind::left)
      feed.forced.try_emplace(std::string(as_text(response.subspan(1))));
    if (read_message<RowKind>(response) == RowKind::end_of_snapshot)
      feed.row_at = context_.host.now();  // see expire_cell()
  };
  const auto end = [this, &feed, asked = others.size()](std::string_view error) {
    feed.loaded = error.empty();
    // The error of one directory hides the silence of another.
    const bool is_final = feed.loaded || asked <= (error == cell_unknown ? 1u : 0u);
    const bool retries = !is_final && ++feed.failures < copy_attempts;
    feed.retry_at = context_.host.now() + Call::attempt_interval;
    if (!retries) feed.state = feed.loaded ? CellState::live : CellState::silent;
    feed.copy = nullptr;
    connect_.after({});
  };
  const Duration attempts = (std::ssize(others) + 4) * Call::attempt_interval;
  feed.copy =
      std::make_unique<Call>(channels_, Call::Options{.kind = ChannelKind::cell_rows,
                                                      .servers = std::move(others),
                                                      .request = std::string(feed.cell),
                                                      .failover = true,
                                                      .accept_timeout = attempts,
                                                      .response_timeout = Channels::timeout,
                                                      .response_bytes_max = cell_rows_bytes_max,
                                                      .on_response = add,
                                                      .on_end = end});
}

// Only directories list the members of a cell that has left, and those that departed before their
// bridges started. Without this copy, a rolling restart of the directories would unlist them at
// every agent.
void View::copy_departed() {
  std::vector<Endpoint> others = roster_.directories();
  std::erase(others, topology_.options().advertise);
  // Directories that start together refuse each other. One that has failed leaves the roster.
  const auto end = [this, is_alone = others.empty()](std::string_view error) {
    if (error == Call::refusal || is_alone) {
      unasked_.cells.assign_range(std::views::keys(feeds_));
      unasked_.cells.push_back(topology_.options().cell);
    } else if (!error.empty()) {
      context_.log.refused("departed rows")
          .warn("fleet: Failed to copy the departed members from a directory, retrying: {}", error);
      cell_expired.notify();
      return departed_.copy.reset();
    }
    if (!unasked_.cells.empty()) met_.emplace();
    departed_copied.notify(!met_);
    copy_departed_peers();
  };
  departed_.copy = call_for_departed(std::move(others), end);
}

// After a restart of all directories, the oldest member of a cell lists the most departures. Only
// the members know their ages, so they are called one at a time, until one is older than any row.
void View::copy_departed_peers() {
  const SerfOptions& serf = topology_.cell().engine().options().serf;
  if (unasked_.tenure >= std::max(serf.tombstone_timeout, serf.reconnect_timeout))
    unasked_.members.clear();
  while (unasked_.members.empty()) {
    if (!unasked_.cell.empty()) cell_searched.notify(unasked_.cell, unasked_.tenure);
    if (unasked_.cells.empty()) break;
    unasked_.cell = std::move(unasked_.cells.back());
    unasked_.cells.pop_back();
    unasked_.tenure = {};
    visit_agents(unasked_.cell, [this](const member::MemberView& row) {
      if (row.status == MemberStatus::alive && row.endpoint != topology_.options().advertise)
        unasked_.members.push_back(row.endpoint);
    });
  }
  if (unasked_.members.empty()) {
    has_departed_ = true;
    cell_expired.notify();
    return departed_.copy.reset();
  }
  const auto add = [this](Bytes response) {
    const auto tenure = read_message<Duration::rep>(response);
    tenure ? void(unasked_.tenure = Duration(*tenure)) : add_departed(response);
  };
  departed_.copy = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::departed_peers,
                               .servers = {unasked_.members.back()},
                               .request = encode_fields(unasked_.tenure.count()),
                               .accept_timeout = 2 * feed_retry_delay,
                               .response_timeout = Channels::timeout,
                               .response_bytes_max = cell_rows_bytes_max,
                               .on_response = add,
                               .on_end = [this](std::string_view) { copy_departed_peers(); }});
  unasked_.members.pop_back();
}

// The first directory to start may have been down when a cell died, and a later one may have saved
// its members. A directory that has started in a partition has missed those of the other side.
void View::copy_saved_departures() {
  const auto is_missing = [this](const auto& entry) { return lacks_rows_of(entry.first, true); };
  const bool lacks_rows = std::ranges::any_of(feeds_, is_missing);
  if (!lacks_rows) asked_.clear();
  if (!lacks_rows && !met_) return;
  std::vector<Endpoint> others = roster_.directories();
  std::erase_if(asked_, [&](const Endpoint& at) { return !std::ranges::contains(others, at); });
  std::erase_if(others, [=, this](const Endpoint& at) {
    return at == topology_.options().advertise || (lacks_rows ? asked_ : *met_).contains(at);
  });
  if (others.empty()) return;
  const auto end = [this](std::string_view error) {
    if (error.empty()) asked_.insert(*departed_.copy->server());
    if (error.empty() && met_) met_->insert(*departed_.copy->server());
    if (error.empty()) cell_expired.notify();
    departed_.copy.reset();
  };
  departed_.copy = call_for_departed(std::move(others), end);
}

std::unique_ptr<Call> View::call_for_departed(std::vector<Endpoint> directories,
                                              std::function<void(std::string_view)> end) {
  return std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::departed_rows,
                               .servers = std::move(directories),
                               .request = encode_fields(saved_at_s),
                               .failover = true,
                               .response_timeout = Channels::timeout,
                               .response_bytes_max = SIZE_MAX,
                               .on_response = std::bind_front(&View::add_departed, this),
                               .on_end = std::move(end)});
}

bool View::has_rows(const Feed& feed) const {
  return feed.loaded ||
         (!feed.bridges.empty() && std::ranges::all_of(feed.bridges, [&](const auto& bridge) {
           const auto index = rows_->row_of(bridge.first);
           return index && sources_[*index].feed == &feed;
         }));
}

// A cell without a feed may have been pruned, which only another directory would know.
bool View::lacks_rows_of(std::string_view cell, bool has_copy) const {
  const auto feed = feeds_.find(cell);
  if (feed == feeds_.end() || feed->second.bridges.empty())
    return !has_copy && cell != topology_.options().cell;
  return feed->second.state != CellState::live && !has_rows(feed->second);
}

std::optional<DepartedRow> View::departure_of(std::string_view name) const {
  const auto index = rows_->row_of(name);
  if (!index || member::is_live_status(row_at(*index).status)) return std::nullopt;
  const bool is_new = *index >= sources_.size() || sources_[*index].departed_s == 0;
  const DepartedRow departed{
      exported(row_at(*index), true),
      is_new ? 0 : seconds_of(context_.host.now()) - sources_[*index].departed_s};
  return departed.valid() ? std::optional(departed) : std::nullopt;
}

void View::add_departed(Bytes row) {
  const auto departed = read_message<DepartedRow>(row);
  if (!departed || is_full()) return;
  const std::string_view name = departed->row.name;
  const std::string_view own_cell = find_tag(departed->row.tags, cell_tag).value_or("");
  // See apply_competing().
  if (const auto listed = rows_->find(name);
      listed &&
      (listed->status != MemberStatus::left || departed->row.status != MemberStatus::failed ||
       find_tag(listed->tags, cell_tag) == own_cell))
    return;
  // The row shares the fate of its cell, as one that the cell's last snapshot lacks.
  const auto cell = feeds_.find(own_cell);
  Feed& feed =
      cell != feeds_.end() && cell->second.state < CellState::left ? cell->second : departed_;
  store({&feed, static_cast<std::uint16_t>(feed.attempts - 1)}, departed->row, rows_->row_of(name));
  sources_[*rows_->row_of(name)].departed_s -= departed->age_s;
  feed.review_at = std::min(feed.review_at, context_.host.now() + left_cell_time);
}

// The mirror has no times, so the directory lists these members for another full timeout.
void View::serve_departed_peers(Bytes tenure, Reply& reply) {
  using enum MemberStatus;
  if (topology_.tenure().count() <= read_message<Duration::rep>(tenure).value_or(0))
    return reply.finish();
  reply.send(encode_fields(topology_.tenure().count()));
  topology_.cell().mirror().any_of({.statuses = {failed, left}}, [&](const auto& row) {
    if (const DepartedRow departed{exported(row, false)}; departed.valid())
      reply.send(encode_fields(departed));
    return false;
  });
  reply.finish();
}

// Of the directories that start together, one with an outdated file must copy instead.
void View::serve_departed(Bytes caller_saved_at, Reply& reply) {
  if (!has_departed_) {
    if (saved_at_s <= read_message<std::uint64_t>(caller_saved_at).value_or(0) + saving_skew_s)
      return reply.finish(Call::refusal);
    reply.send({});  // ends the caller's failover
    return reply.finish("it has the latest ones, and is loading");
  }
  reply.on_space = [this, &reply, next = std::size_t{0}]() mutable {
    for (; next < sources_.size() && reply.has_space(); ++next) {
      // The client ignores the row if its own snapshot of the cell has it. Otherwise the member has
      // departed, as this directory is about to find.
      const Source& source = sources_[next];
      const bool reloads = source.feed != nullptr && source.feed->state == CellState::live &&
                           (!source.feed->current || source.attempt != source.feed->attempts);
      if (source.listed && !reloads) continue;
      const member::MemberView row = row_at(static_cast<std::uint32_t>(next));
      if (row.status == MemberStatus::none) continue;
      DepartedRow departed{exported(row, true),
                           seconds_of(context_.host.now()) - source.departed_s};
      if (source.listed) {
        departed.row.status = is_leaving(row) ? MemberStatus::left : MemberStatus::failed;
        departed.row.retained = false;
        departed.age_s = 0;
      }
      if (departed.valid()) reply.send(encode_fields(departed));
    }
    if (next != sources_.size()) return;
    next = SIZE_MAX;
    reply.finish();
  };
  reply.on_space();
}

void View::reap_departed() {
  const Instant now = context_.host.now();
  departed_.review_at = now + left_cell_time;
  const bool full = is_full();
  for (const std::uint32_t index : std::vector(departed_.rows)) {
    if (full || now >= reap_time(index)) apply({&departed_}, {.name = row_at(index).name});
  }
}

// See MissedLeaves.
void View::serve_leaves(Bytes cell, Reply& reply) {
  const auto feed = feeds_.find(as_text(cell));
  if (feed == feeds_.end() || notices_->empty()) return reply.finish();
  for (const std::uint32_t index : feed->second.rows) {
    const member::MemberView row = row_at(index);
    if (row.status == MemberStatus::left && notices_->has(row.endpoint))
      reply.send(encode_fields(std::pair(std::string(row.name), row.endpoint)));
  }
  reply.finish();
}

// Sends the names of the cell's members whose failure a majority of the fleet has confirmed.
void View::serve_failures(Bytes cell, Reply& reply) {
  const auto feed = feeds_.find(as_text(cell));
  const bool own = as_text(cell) == topology_.options().cell && !feeds_.empty();
  if (!failures_->has_majority() || !(own || (feed != feeds_.end() && feed->second.current)))
    return reply.finish("no failure is confirmed");
  const auto send = [&](const member::MemberView& listed) {
    const FeedRow row = exported(listed, true);
    if (row.status == MemberStatus::failed && !row.retained) reply.send(row.name);
    return false;
  };
  if (own) {
    topology_.cell().mirror().any_of({.statuses = {MemberStatus::failed}}, send);
  } else {
    for (const std::uint32_t index : feed->second.rows) send(row_at(index));
  }
  reply.finish();
}

void View::serve_decliners(Reply& reply) {
  const std::set<std::string> moving = late_->cells();
  for (const auto& [cell, feed] : feeds_) {
    const Instant moved_at = moving.contains(cell) ? context_.host.now() : feed.moved_at;
    const Duration age =
        moved_at == Instant::min() ? Duration::max() : context_.host.now() - moved_at;
    const std::uint64_t members = feed.is_forced_out ? 0 : feed.decliners;
    if (members > 0 || age != Duration::max())
      reply.send(encode_fields(std::pair(cell, std::pair(members, age.count()))));
  }
  reply.finish();
}

void View::serve_rows(Bytes cell, Reply& reply) {
  const auto feed = feeds_.find(as_text(cell));
  if (feed == feeds_.end() || !feed->second.loaded) return reply.finish(cell_unknown);
  for (const std::uint32_t index : feed->second.rows)
    reply.send(encode_fields(FeedRow{row_at(index), retains(index)}));
  for (const auto& [name, leave] : feed->second.forced)
    reply.send(leave.prune ? encode_row({.name = name}) : encode_name(RowKind::left, name));
  if (feed->second.is_loss_confirmed()) reply.send(encode_fields(RowKind::end_of_snapshot));
  reply.finish();
}

// Collects the evidence for compare_with_half() while a cell ignores its roll call.
void View::probe_feeds() {
  Instant since = Instant::min();
  for (const auto& [cell, feed] : feeds_) {
    if (feed.roll_call) since = std::max(since, feed.state_at);
  }
  if (majority_.reached_at() < since) majority_.check();
  for (auto& [cell, feed] : feeds_) {
    if (feed.channel && feed.heard_at < since) feed.channel->send({});
  }
}

std::strong_ordering View::compare_with_half(Instant since, bool reaches_cell) const {
  std::size_t all = own_votes_.weight, heard = reaches_cell ? all - own_votes_.retained : 1;
  for (const auto& [cell, feed] : feeds_) {
    const std::size_t hosts = feed.weight + missing_hosts(feed);
    all += hosts;
    if (feed.heard_at >= since && feed.state == CellState::live) heard += hosts - feed.retained;
  }
  return 2 * heard <=> all;
}

View::CellState View::next_state(const Feed& feed) const {
  using enum CellState;
  const auto elapsed = [&](Instant since) {
    return context_.host.now() - std::max(since, feed.state_at);
  };
  if (feed.state == left && elapsed({}) >= left_cell_time &&
      (is_full() || context_.host.now() >= feed.review_at))
    return removed;
  const bool has_left = feed.bridges.empty() && !feed.is_forgotten;
  if (feed.bridges.empty() && !has_left && feed.state == failed && elapsed({}) >= left_cell_time)
    return feed.rows.size() > feed.failed.size() ? left : removed;  // see reap_time()
  if (has_left || feed.state == left) return left;
  if (feed.state == silent) return retained;
  if (feed.serf == SerfMembers::silent && feed.loss == Loss::by_majority) return failed;
  if (feed.serf == SerfMembers::running && elapsed({}) < minority_time) return feed.state;
  const bool releases =
      elapsed(minority_at_) >= recovery_time || elapsed(alone_at_) >= minority_time;
  return feed.weight == 0 || feed.loss == Loss::by_exit || releases ? failed : feed.state;
}

bool View::expire_cell(Feed& feed) {
  if (feed.state == CellState::retained && feed.loss == Loss::unconfirmed &&
      std::ranges::any_of(feed.bridges, [&](const auto& bridge) {
        return exits_->has_exited(bridge.first, feed.heard_at);
      }))
    feed.loss = Loss::by_exit;
  const CellState state = next_state(feed);
  if (std::exchange(feed.state, state) == state) return false;
  const auto heard = compare_with_half(feed.state_at, majority_.reached_at() >= feed.state_at);
  const bool confirmed = heard > 0;
  if (state == CellState::retained) feed.tied = heard == 0;
  // The cell's own majority has reported the departure of each member, or a directory that has
  // seen the fleet's majority confirm it.
  const bool emptied = feed.loaded && feed.weight == 0 && feed.row_at > feed.joined_at;
  if (state == CellState::retained && (emptied || (confirmed && (feed.weight > 0 || !feed.loaded))))
    feed.loss = Loss::by_majority;
  if (state == CellState::retained && feed.weight > 0) {
    context_.log.routine("cell").warn(
        "fleet: Cell has failed: cell={} hosts={}{}", feed.cell, feed.weight,
        confirmed
            ? ""
            : "; its services stay listed, because this agent reaches no majority of the fleet");
  }
  disconnect(feed, {});
  if (state >= CellState::left) {
    feed.present.clear();
    feed.orphans.clear();
    feed.roll_call = nullptr;
  }
  feed.state_at = context_.host.now();
  feed.refused = false;
  feed.loaded &= state != CellState::removed;
  ++feed.attempts;
  expire_rows(feed, state, confirmed);
  for (const std::uint32_t index : feed.rows) relay_leave(index);
  if (!relayed_leaves.empty()) relays_.after(relay_delay);
  if (state == CellState::left) {
    feed.review_at = feed.state_at;
    for (const std::uint32_t index : feed.rows)
      feed.review_at = std::max(feed.review_at, reap_time(index));
  }
  cell_expired.notify();
  return true;
}

void View::connect(Feed& feed, const Endpoint& server) {
  const FleetOptions& options = topology_.options();
  ++feed.attempts;
  feed.server = server;
  draining_ = nullptr;
  feed.earlier_row_at = feed.row_at;
  outdated_.clear();
  feed.loaded &= !std::exchange(feed.refused, false);
  feed.channel = channels_.open(
      server, options.directory ? ChannelKind::cell_feed : ChannelKind::subscription, feed.cell);
  feed.channel->on_message = [this, &feed](Bytes message) { on_message(feed, message); };
  feed.channel->on_frame = [this, &feed] { hear(feed); };
  feed.channel->on_closed = [this, &feed] {
    if (++feed.failures >= subscription_attempts && feed.cell.empty()) {
      context_.log.refused("limit:subscription")
          .warn(
              "fleet: No directory accepts the subscription, so handlers miss the members of other "
              "cells: directories={}; repair or add directories",
              roster_.directories().size());
    }
    disconnect(feed, feed.failures == 1 ? Duration{} : feed_backoff.delay(feed.failures - 2));
    connect_.at(feed.retry_at);
  };
  feed.channel->send(
      encode_fields(options.directory ? std::vector<std::string>() : options.subscriptions));
}

// The last directory may have yet to retransmit its own leave, which no other one can report.
void View::drain(Feed& feed) {
  draining_ = std::move(feed.channel);
  draining_->on_closed = [this] { draining_ = nullptr; };
  draining_->on_message = [this, &feed](Bytes message) {
    const auto row = read_message<FeedRow>(message);
    if (row && row->status == MemberStatus::left) apply_row(feed, *row);
  };
  draining_->resume();
}

void View::disconnect(Feed& feed, Duration retry_delay) {
  feed.channel = nullptr;
  feed.held.clear();
  if (feed.cell.empty()) failures_->forget_directory();
  if (feed.cell.empty() && feed.current && topology_.declines()) report_deferred_failures(feed);
  std::erase(waiting_, &feed);
  if (std::exchange(feed.current, false)) accept_notices(feed);
  stale_ = true;
  feed.retry_at = context_.host.now() + retry_delay;
}

void View::hear(Feed& feed) {
  const Instant now = context_.host.now();
  if (std::exchange(feed.heard_at, now) < now - Channels::keepalive_interval - feed_retry_delay)
    feed.resumed_at = now;
}

void View::on_message(Feed& feed, Bytes message) {
  if (feed.cell.empty()) hear(feed);  // on_frame follows the messages
  apply_.after({});
  if (++applied_rows_ >= applied_rows_max) {
    feed.channel->pause();
    waiting_.push_back(&feed);
  }
  apply_message(feed, message);
}

void View::resume_feeds() {
  for (applied_rows_ = 0; applied_rows_ < applied_rows_max && !waiting_.empty();) {
    Feed& feed = *waiting_.front();
    waiting_.pop_front();
    feed.channel->resume();
  }
}

void View::apply_message(Feed& feed, Bytes message) {
  if (relayed_leaves.receive(message)) return;
  const auto kind = static_cast<RowKind>(message.front());
  feed.row_at = context_.host.now();
  if (kind == RowKind::end_of_snapshot && !feed.current) {
    feed.loaded_at = context_.host.now();
    review_missing_rows(feed);
    feed.failures = 0;
    feed.loaded = feed.current = true;
    if (!feed.cell.empty()) seek_missed_leaves(feed);
    return connect_soon();
  }
  if (kind == RowKind::unknown || kind == RowKind::cut_off || kind == RowKind::left) {
    const std::string_view name = as_text(message.subspan(1));
    if (kind == RowKind::left && force_leave(name, false)) return;
    const auto index = rows_->row_of(name);
    if (index && sources_[*index].feed == &feed && sources_[*index].listed) depart(*index, kind);
    return;
  }
  const Decoded<FeedRow> row = read_message<FeedRow>(message);
  if (!row) {
    context_.log.refused("feed row").warn("fleet: Received an invalid row, reloading the feed");
    return disconnect(feed, feed_retry_delay);
  }
  if (feed.cell.empty() && row->status == MemberStatus::none &&
      row->name.starts_with(cell_name_prefix))
    force_leave(row->name, true);
  apply_row(feed, *row);
}

void View::apply_row(Feed& feed, const FeedRow& row) {
  std::optional<HeldRow> earlier;
  if (const auto held = feed.held.find(row.name); held != feed.held.end())
    earlier = std::move(feed.held.extract(held).mapped());
  if (const auto forced = feed.forced.find(row.name); forced != feed.forced.end()) {
    if (row.status == MemberStatus::failed) return;
    // A cell that lists the leave has yet to prune the member.
    if (row.status == MemberStatus::left && forced->second.prune) return;
    feed.forced.erase(forced);
  }
  if (is_late_failure(feed, row) && late_->hold(row)) {
    sources_[*rows_->row_of(row.name)].attempt = feed.attempts;
    return;
  }
  // The agent prefers its own row of a member of its cell. After a move of either, it may have
  // none.
  const bool arrives = is_remote(row.name) && !hidden_.contains(row.name);
  if (feed.cell.empty() && !arrives && find_tag(row.tags, cell_tag) == topology_.options().cell) {
    if (row.status == MemberStatus::failed) apply_directory_verdict(row);
    return apply({&feed, feed.attempts}, {.name = row.name});
  }
  // The directory has yet to learn that this agent has moved.
  if (feed.cell.empty() && row.endpoint == topology_.options().advertise &&
      topology_.cell().mirror().row_of(row.name))
    return;
  if (row.status != MemberStatus::none && is_full() && !rows_->row_of(row.name)) {
    if (std::exchange(feed.refused, true)) return;
    return context_.log.refused("limit:directory_rows")
        .warn("fleet: Refused members of other cells: rows={}; raise rows_max", rows_->size());
  }
  // The bridge may have met the rest of its cell only after its snapshot. The delay doubles,
  // because the members may return one by one.
  if (!feed.cell.empty() && row.status == MemberStatus::alive && remembers(row.name)) {
    const Instant now = context_.host.now();
    feed.extended = true;
    feed.review_at = std::min(feed.review_at, now + feed_retry_delay + (now - feed.loaded_at));
  }
  if (is_outdated(feed, row) || yields_to_notice(feed, row) ||
      awaits_member(feed, row, std::move(earlier))) {
    sources_[*rows_->row_of(row.name)].attempt = feed.attempts;
    // A bridge sends the row again by itself, after its roll call.
    if (feed.cell.empty() && row.status != MemberStatus::failed) outdated_.emplace(row.name);
    return;
  }
  accept_row(feed, feed.attempts, row);
}

void View::accept_row(Feed& feed, std::uint16_t attempt, const FeedRow& row) {
  apply({.feed = &feed,
         .attempt = attempt,
         .retained = row.retained,
         .unconfirmed = row.age_ms == FeedRow::age_unknown,
         .asks_fleet = !feed.cell.empty() && !row.retained},
        row);
}

void View::apply_own_row(std::string_view name) {
  const auto listed = is_remote(name) ? rows_->find(name) : std::nullopt;
  const bool was_alive = listed && listed->status == MemberStatus::alive;
  const auto row = topology_.cell().mirror().find(name).value_or(member::MemberView{.name = name});
  const FleetOptions& options = topology_.options();
  // Such a peer may have moved just before this member, so the directory decides. The agents that
  // it has told of its move list it as left.
  const auto index = rows_->row_of(name);
  const bool is_doubted = row.status == MemberStatus::failed ||
                          (row.status != MemberStatus::alive && topology_.lacks_bridge());
  if (is_doubted && declines_bridge(row) && options.automatic && !options.directory &&
      topology_.declines() && index && !listed && sources_[*index].asks_fleet &&
      row_at(*index).status == MemberStatus::alive && feeds_.at("").current) {
    store({&feeds_.at(""), feeds_.at("").attempts}, row_at(*index), index);
    outdated_.emplace(name);
    return connect_soon();
  }
  apply({.asks_fleet = options.directory ||
                       std::ranges::any_of(options.subscriptions,
                                           std::bind_front(has_subscribed_tag, row.tags))},
        row);
  arrival_ = was_alive && !is_remote(name) ? name : "";
}

void View::report_deferred_failures(Feed& feed) {
  using enum MemberStatus;
  topology_.cell().mirror().any_of({.statuses = {failed, left}}, [&](const auto& row) {
    const auto listed = is_remote(row.name) ? rows_->find(row.name) : std::nullopt;
    if (listed && listed->status == alive && topology_.can_bridge(*listed) &&
        topology_.can_bridge(row))
      store({.feed = &feed, .attempt = feed.attempts, .asks_fleet = true}, row,
            rows_->row_of(row.name));
    return false;
  });
}

bool View::is_outdated(const Feed& feed, const FeedRow& row) const {
  const Instant evidence_at = context_.host.now() - std::chrono::milliseconds(row.age_ms);
  if (row.age_ms != FeedRow::age_unknown && evidence_at >= feed.earlier_row_at) return false;
  const auto index = rows_->row_of(row.name);
  if (!index || sources_[*index].feed != &feed) return false;
  if (row.status == MemberStatus::failed) return !sources_[*index].listed;
  return member::is_live_status(row.status) && !member::is_live_status(row_at(*index).status);
}

bool View::is_late_failure(const Feed& feed, const FeedRow& row) const {
  if (row.status != MemberStatus::failed || !is_remote(row.name)) return false;
  const member::MemberView listed = *rows_->find(row.name);
  if (!feed.cell.empty()) {
    return row.age_ms == FeedRow::age_unknown && declines_bridge(row) &&
           listed.status == MemberStatus::alive && sources_[*rows_->row_of(row.name)].feed == &feed;
  }
  const bool has_waited =
      !feed.current || context_.host.now() < feed.resumed_at + Channels::keepalive_interval;
  return listed.status == MemberStatus::alive && listed.endpoint == row.endpoint &&
         !incidents::is_hosted(row.versions) && !is_serf_member(row) &&
         (has_waited || late_->holds(row.name));
}

void View::request_outdated_rows(Feed& feed) {
  // Continues after the last name, so that a silent cell does not delay the others indefinitely.
  auto next = outdated_.upper_bound(last_requested_);
  for (std::size_t sent = 0; sent < row_requests_max && !outdated_.empty(); ++sent) {
    if (next == outdated_.end()) next = outdated_.begin();
    last_requested_ = std::move(outdated_.extract(next++).value());
    const auto index = rows_->row_of(last_requested_);
    if (!index) continue;
    MissingRow request = describe(row_at(*index));
    request.repeated =
        !sources_[*index].listed && context_.host.now() >= feed.loaded_at + left_cell_time;
    feed.channel->send(encode_fields(request));
  }
}

Instant View::reap_time(std::uint32_t index) const {
  const SerfOptions& serf = topology_.cell().engine().options().serf;
  const Instant now = context_.host.now();
  return now - std::chrono::seconds(seconds_of(now) - sources_[index].departed_s) +
         (row_at(index).status == MemberStatus::left ? serf.tombstone_timeout
                                                     : serf.reconnect_timeout);
}

// A server that has started since a member's departure has no row of it. A subscriber must ask,
// because the member may instead have dropped its tag. Such rows keep their earlier attempt.
void View::review_missing_rows(Feed& feed) {
  expire_hidden_rows(feed);
  const Instant now = context_.host.now();
  feed.review_at = Instant::max();
  std::vector<std::uint32_t> missing = feed.rows;
  std::erase_if(missing,
                [&](std::uint32_t index) { return sources_[index].attempt == feed.attempts; });
  const bool full = is_full();
  // After the first review, departed members take turns.
  const auto review = static_cast<std::size_t>((now - feed.loaded_at) / left_cell_time);
  const std::size_t turns = review == 0 ? 1 : 1 + missing.size() / departed_requests_max;
  for (const std::uint32_t index : missing) {
    feed.review_at = now + left_cell_time;
    const member::MemberView row = row_at(index);
    const bool listed = sources_[index].listed;
    if (feed.cell.empty() && (listed || (index + review) % turns == 0)) outdated_.emplace(row.name);
    if (!listed && review > 0 && (full || now >= reap_time(index))) {
      apply({&feed, feed.attempts}, {.name = row.name});
    } else if (listed && (!feed.cell.empty() || now >= feed.loaded_at + minority_time)) {
      depart(index);
    }
  }
  if (std::exchange(feed.extended, false) && feed.current) seek_missed_leaves(feed);
}

void View::on_notice(std::string_view name) {
  if (!is_remote(name)) return;
  const std::uint32_t index = *rows_->row_of(name);
  const Feed& feed = *sources_[index].feed;
  if (!feed.current || feed.live_bridges().empty()) accept_notice(index);
}

void View::accept_notice(std::uint32_t index) {
  const member::MemberView row = row_at(index);
  // A row that has left needs the notice too, because the next bridge may have missed the leave.
  if (row.status != MemberStatus::failed && !hidden_.contains(row.name) && notices_->accept(row) &&
      member::is_live_status(row.status))
    depart(index, RowKind::left);
}

void View::accept_notices(const Feed& feed) {
  if (!notices_ || notices_->empty()) return;
  for (const std::uint32_t index : feed.rows) accept_notice(index);
}

bool View::yields_to_notice(Feed& feed, const FeedRow& row) {
  if (row.status != MemberStatus::failed && !(notices_ && notices_->has(row.endpoint)))
    return false;
  const auto index = rows_->row_of(row.name);
  if (!index || sources_[*index].feed != &feed) return false;
  // The cell may have missed the leave.
  const member::MemberView listed = row_at(*index);
  if (row.status == MemberStatus::failed)
    return listed.status == MemberStatus::left && listed.endpoint == row.endpoint &&
           (notices_ || !row.retained);
  // Handlers must see a leave and a return, also if the feed has skipped the leave.
  if (row.status == MemberStatus::alive && member::is_live_status(listed.status))
    accept_notice(*index);
  if (!notices_->overrules(row, [this, name = std::string(row.name)] { release_held_row(name); }))
    return false;
  feed.held.emplace(row.name, HeldRow{encode_row(row)});
  return true;
}

bool View::awaits_member(Feed& feed, const FeedRow& row, std::optional<HeldRow> earlier) {
  if (feed.current && !earlier) return false;
  if (feed.cell.empty() || row.status != MemberStatus::alive) return false;
  const auto index = rows_->row_of(row.name);
  if (!index) return false;
  const Source& source = sources_[*index];
  const member::MemberView listed = row_at(*index);
  if (source.feed != &feed || !source.asks_fleet || listed.status != MemberStatus::failed ||
      listed.endpoint != row.endpoint)
    return false;
  if (feed.held.size() >= held_rows_max) {
    context_.log.refused("limit:returning_members")
        .warn("fleet: Too many members have returned to check each: cell={}", feed.cell);
    return false;
  }
  const bool has_channels = !source.cell_only && !is_serf_member(row);
  const std::string name(row.name);
  feed.held[name] = {
      encode_row(row),
      earlier && earlier->inquiry
          ? std::move(earlier->inquiry)
          : inquire(feed, name, {has_channels ? row.endpoint : feed.server, feed.server},
                    context_.host.now() + LeaveNotices::inquiry_time)};
  return true;
}

// A call that ends early, as with its bridge, is no evidence of a return. The member and its bridge
// take turns, because only the bridge reaches a member without UDP.
std::unique_ptr<Call> View::inquire(Feed& feed, const std::string& name,
                                    std::array<Endpoint, 2> servers, Instant until) {
  const auto end = [=, this, &feed](std::string_view error) {
    if (error.empty() || context_.host.now() >= until) return release_held_row(name);
    feed.held.at(name).inquiry = inquire(feed, name, {servers[1], servers[0]}, until);
  };
  const Duration left = std::min(until - context_.host.now(),
                                 servers[0] == servers[1] ? Duration::max() : inquiry_turn);
  return std::make_unique<Call>(channels_, Call::Options{.kind = ChannelKind::staying,
                                                         .servers = {servers[0]},
                                                         .request = name,
                                                         .accept_timeout = left,
                                                         .response_timeout = left,
                                                         .on_end = end});
}

void View::release_held_row(const std::string& name) {
  if (!is_remote(name)) return;
  Feed& feed = *sources_[*rows_->row_of(name)].feed;
  const auto held = feed.held.extract(name);
  if (!held) return;
  if (const auto alive = read_message<FeedRow>(as_bytes(held.mapped().row)))
    apply({&feed, feed.attempts}, *alive);
}

MissingRow View::describe(const member::MemberView& row) const {
  const auto index = rows_->row_of(row.name);
  const std::uint32_t live_s = index ? sources_[*index].live_s : 0;
  return {.name = row.name,
          .cell = find_tag(row.tags, cell_tag).value_or(""),
          .retained = index && retains(*index),
          .hosted = incidents::is_hosted(row.versions),
          .process = row.endpoint,
          .live_age_s = live_s == 0 ? UINT32_MAX : seconds_of(context_.host.now()) - live_s};
}

bool View::has_relayed_leave(const Source& source, const member::MemberView& row) const {
  if (!directory_server_ || source.feed == nullptr ||
      (source.feed->channel && source.attempt == source.feed->attempts))
    return false;
  return relayed_leaves.has(describe(row));
}

void View::apply_relayed_leaves() {
  std::vector<std::uint32_t> failed(std::from_range, departed_.failed);
  for (const auto& [cell, feed] : feeds_) failed.append_range(feed.failed);
  for (const std::uint32_t index : failed) {
    member::MemberView row = row_at(index);
    if (!has_relayed_leave(sources_[index], row)) continue;
    row.status = MemberStatus::left;
    apply({sources_[index].feed, sources_[index].attempt}, row);
  }
}

// Other directories may have been cut off from the cell. Its hosted members share their address.
void View::relay_leave(std::uint32_t index) {
  const member::MemberView row = row_at(index);
  const std::uint32_t age_s = row.status == MemberStatus::left
                                  ? seconds_of(context_.host.now()) - sources_[index].departed_s
                                  : 0;
  if ((row.status == MemberStatus::left || is_leaving(row)) && !incidents::is_hosted(row.versions))
    relayed_leaves.add(row, std::chrono::seconds(age_s));
}

bool View::is_leaving(const member::MemberView& row) const {
  return row.status == MemberStatus::leaving ||
         (row.status == MemberStatus::alive && notices_ && notices_->has(row.endpoint));
}

void View::depart(std::uint32_t index, RowKind kind) {
  const Source source = sources_[index];
  member::MemberView row = row_at(index);
  if (member::is_live_status(row.status))
    row.status =
        kind == RowKind::left || is_leaving(row) ? MemberStatus::left : MemberStatus::failed;
  const FeedRow doubted{row, false, FeedRow::age_unknown};
  if (topology_.options().directory && is_late_failure(*source.feed, doubted) &&
      late_->hold(doubted))
    return;
  apply(
      {source.feed, source.attempt, kind == RowKind::cut_off && row.status == MemberStatus::failed},
      row);
}

void View::apply(Source source, member::MemberView row) {
  // Serf members, library members and hosted members do not name their cell.
  const std::string_view cell = source.feed ? source.feed->cell : topology_.options().cell;
  std::string tags;
  if (row.status != MemberStatus::none && !cell.empty() && !find_tag(row.tags, cell_tag)) {
    source.cell_only = true;
    member::Tags all = member::decode_tags(row.tags);
    all[cell_tag] = cell;
    tags = member::encode_tags(all);
    if (tags.size() <= row_tags_bytes_max) row.tags = tags;
  }
  const std::optional<std::uint32_t> index = rows_->row_of(row.name);
  if (!index) return row.status == MemberStatus::none ? void() : store(source, row, index);
  if (sources_[*index].feed == &departed_) return store(source, row, index);
  if (sources_[*index].feed != source.feed) return apply_competing(source, row, *index);
  const auto rival = member::is_live_status(row.status) ? hidden_.end() : hidden_.find(row.name);
  if (rival == hidden_.end()) return store(source, row, index);
  const HiddenRow hidden = hidden_.extract(rival).mapped();
  end_failure(source, row);
  if (const auto decoded = read_message<FeedRow>(as_bytes(hidden.row)))
    return store(hidden.source, *decoded, index);
  store(source, row, index);
}

// The former cell of a member that has moved lists it as alive for a while, and then as failed.
void View::apply_competing(Source source, const member::MemberView& row, std::uint32_t index) {
  const auto [first, last] = hidden_.equal_range(row.name);
  const auto earlier = std::find_if(
      first, last, [&](const auto& entry) { return entry.second.source.feed == source.feed; });
  const bool was_hidden = earlier != last;
  if (was_hidden) hidden_.erase(earlier);
  const member::MemberView listed = *rows_->find(row.name);
  if (listed.status == MemberStatus::alive) end_failure(source, row);
  if (row.status == MemberStatus::alive) end_failure(sources_[index], listed);
  // A move ends with a leave, or with end_failure(), so a failure is the later of the two.
  if (listed.status == MemberStatus::left && row.status == MemberStatus::failed)
    return store(source, row, index);
  if (!member::is_live_status(row.status)) return;
  // When this member moves, all of its former peers leave, whichever cell they have reached.
  if (row.status == MemberStatus::leaving &&
      (listed.status == MemberStatus::alive || source.feed == nullptr))
    return;
  if (source.feed == nullptr && find_tag(listed.tags, cell_tag) == topology_.options().cell)
    return store(source, row, index);  // see apply_row()
  const bool stays = was_hidden || is_duplicate(listed, row);
  if (member::is_live_status(listed.status) && hidden_.size() < topology_.options().rows_max)
    hidden_.emplace(row.name,
                    HiddenRow{stays ? source : sources_[index], encode_row(stays ? row : listed)});
  if (!stays) return store(source, row, index);
  check_duplicate(listed, row);
}

// That cell would otherwise report the member as down until it reaps the row.
void View::end_failure(const Source& former, const member::MemberView& row) {
  if (row.status != MemberStatus::failed || !topology_.options().directory) return;
  if (former.feed == nullptr) {
    moved_away_.emplace(row.name);
  } else {
    former.feed->forced.try_emplace(std::string(row.name));
  }
  connect_soon();
}

void View::check_duplicate(const member::MemberView& listed, const member::MemberView& rival) {
  if (!is_duplicate(listed, rival) || rival.status != MemberStatus::alive) return;
  recheck_.after(duplicate_check_interval);
  const auto claim_of = [](const member::MemberView& row) {
    return NameConflict{std::string(row.name),
                        std::string(find_tag(row.tags, cell_tag).value_or("")), row.endpoint};
  };
  const NameConflict first = claim_of(listed), second = claim_of(rival);
  context_.log.refused("duplicate name")
      .warn(
          "fleet: Two cells have a member with one name: name={} cells={},{} addresses={},{}; "
          "unless it has moved, rename the newer one",
          first.name, first.rival_cell, second.rival_cell, member::format_endpoint(first.rival),
          member::format_endpoint(second.rival));
  if (duplicate_checks_.size() >= duplicate_checks_max || is_serf_member(listed) ||
      is_serf_member(rival))
    return;
  const auto notify = [this](const Endpoint& to, const NameConflict& conflict) {
    duplicate_checks_.emplace_back(
        channels_, Call::Options{.kind = ChannelKind::name_conflict,
                                 .servers = {to},
                                 .request = encode_fields(conflict),
                                 .on_response = [=, this](Bytes) { list_rival(conflict, to); },
                                 .on_end = [](std::string_view) {}});
  };
  notify(listed.endpoint, second);
  notify(rival.endpoint, first);
}

void View::check_duplicates() {
  duplicate_checks_.clear();
  for (const auto& [name, hidden] : hidden_) {
    if (duplicate_checks_.size() >= duplicate_checks_max) return;
    const auto listed = rows_->find(name);
    const auto rival = read_message<FeedRow>(as_bytes(hidden.row));
    if (listed && rival) check_duplicate(*listed, *rival);
  }
}

// A member that has returned to a cell can be hidden there by the row of the one between. Without a
// bridge, that cell would never withdraw its row.
void View::list_moved_members() {
  const auto has_bridge = [this](const Feed* feed) {
    return feed == nullptr || has_staying_bridge(*feed);
  };
  for (auto& [name, hidden] : hidden_) {
    const auto index = rows_->row_of(name);
    if (!index || !declines_bridge(row_at(*index)) || has_bridge(sources_[*index].feed) ||
        !has_bridge(hidden.source.feed))
      continue;
    const HiddenRow rival = hidden;
    const auto row = read_message<FeedRow>(as_bytes(rival.row));
    if (!row || row->endpoint != row_at(*index).endpoint) continue;
    hidden = {sources_[*index], encode_row(row_at(*index))};
    store(rival.source, *row, index);
  }
}

void View::list_rival(const NameConflict& conflict, const Endpoint& loser) {
  const auto index = rows_->row_of(conflict.name);
  if (!index || row_at(*index).endpoint != loser) return;
  for (auto [entry, last] = hidden_.equal_range(conflict.name); entry != last; ++entry) {
    const HiddenRow hidden = entry->second;
    const auto rival = read_message<FeedRow>(as_bytes(hidden.row));
    if (!rival || rival->endpoint != conflict.rival) continue;
    entry->second = {sources_[*index], encode_row(row_at(*index))};
    return store(hidden.source, *rival, index);
  }
}

void View::store(Source source, member::MemberView row, std::optional<std::uint32_t> index) {
  const member::MemberView old = index ? *rows_->find(row.name) : member::MemberView{};
  const bool was_remote = index && sources_[*index].feed != nullptr;
  late_->drop(row.name);
  if (row.status == MemberStatus::failed && old.status != row.status &&
      has_relayed_leave(source, row)) {
    row.status = MemberStatus::left;
    source.retained = false;
  }
  if (row.status == MemberStatus::alive && !source.unconfirmed && source.feed != nullptr &&
      source.feed->channel)
    relayed_leaves.on_alive(row);
  // A copy from another directory may be of any age.
  const bool is_copy = source.feed != nullptr && source.feed->state == CellState::copying;
  source.live_s = member::is_live_status(row.status) && !is_copy ? seconds_of(context_.host.now())
                  : index                                        ? sources_[*index].live_s
                                                                 : 0;
  bool ends_withholding = false;  // see exported()
  if (!source.asks_fleet || row.status != MemberStatus::failed) {
    ends_withholding = failures_->verdict(row.name) == FleetMajority::Verdict::pending;
    failures_->remove(row.name);
  } else {
    if (member::is_live_status(old.status)) failures_->add(row.name);
    source.retained = failures_->verdict(row.name) != FleetMajority::Verdict::confirmed;
  }
  source.listed = source.retained || member::is_live_status(row.status);
  source.departed_s =
      index && !member::is_live_status(old.status) && !member::is_live_status(row.status)
          ? sources_[*index].departed_s
          : seconds_of(context_.host.now());
  source.declines = row.status == MemberStatus::alive && declines_bridge(row);
  if (was_remote && source.declines && sources_[*index].declines &&
      source.feed != sources_[*index].feed)
    sources_[*index].feed->moved_at = context_.host.now();
  if (was_remote && source.feed != sources_[*index].feed)
    sources_[*index].feed->forget(old.endpoint);
  source.votes = source.listed && !incidents::is_hosted(row.versions);
  const bool same = old.status == row.status && old.endpoint == row.endpoint &&
                    old.versions == row.versions && old.tags == row.tags;
  if (index) {
    const bool was_retained = retains(*index);
    set_source(*index, source, row.status);
    if (same && was_retained == source.retained && !ends_withholding) return;
  }
  const auto change = same ? std::nullopt : change_between(old.status, row.status);
  if (change == MemberEventKind::reap) {
    row = old;
    set_source(*index, {}, MemberStatus::none);
  }
  const std::string name(row.name);
  row.name = name;
  std::string meta;
  const events::Member event = event_of(row, change, meta);
  if (directory_server_) directory_server_->before_change(old.tags);
  rows_->apply(event);
  if (!index) {
    sources_.resize(rows_->rows());
    set_source(*rows_->row_of(name), source, row.status);
    if (source.retained) rows_->apply(event);  // retains() has changed
  }
  if (directory_server_ && change == MemberEventKind::leave && source.feed != nullptr &&
      source.feed->state >= CellState::retained)
    relay_leave(*rows_->row_of(name));
  // The cell reports a member that moves here as a join, which is no news while it is listed as
  // alive.
  if (source.feed != nullptr || (was_remote && change == MemberEventKind::update))
    remote_changes.notify(event, old.status);
}

void View::set_source(std::uint32_t index, Source source, MemberStatus status) {
  Source& current = sources_[index];
  current.attempt = source.attempt;
  current.unconfirmed = source.unconfirmed;
  current.cell_only = source.cell_only;
  current.asks_fleet = source.asks_fleet;
  if (current.feed != nullptr) current.feed->failed.erase(index);
  if (status == MemberStatus::failed && source.feed != nullptr) source.feed->failed.insert(index);
  current.departed_s = source.departed_s;
  current.live_s = source.live_s;
  Votes& before = current.feed != nullptr ? *current.feed : own_votes_;
  Votes& after = source.feed != nullptr ? *source.feed : own_votes_;
  before.live -= std::exchange(current.listed, source.listed) && !current.retained;
  after.live += source.listed && !source.retained;
  before.retained -= current.votes && current.retained;
  after.retained += source.votes && source.retained;
  before.weight -= std::exchange(current.votes, source.votes);
  after.weight += source.votes;
  before.decliners -= std::exchange(current.declines, source.declines);
  after.decliners += source.declines;
  retained_rows_ += source.retained;
  retained_rows_ -= std::exchange(current.retained, source.retained);
  if (current.feed == source.feed) return;
  if (current.feed != nullptr) {
    std::vector<std::uint32_t>& rows = current.feed->rows;
    sources_[rows.back()].position = current.position;
    rows[current.position] = rows.back();
    rows.pop_back();
  }
  current.feed = source.feed;
  if (source.feed == nullptr) return;
  current.position = static_cast<std::uint32_t>(source.feed->rows.size());
  source.feed->rows.push_back(index);
}

void View::expire_hidden_rows(const Feed& feed) {
  std::erase_if(hidden_, [&](const auto& entry) {
    return entry.second.source.feed == &feed && entry.second.source.attempt != feed.attempts;
  });
}

void View::expire_rows(Feed& feed, CellState state, bool confirmed) {
  expire_hidden_rows(feed);
  for (const std::uint32_t index :
       std::vector(feed.rows)) {  // a copy, because apply() removes rows
    if (sources_[index].attempt == feed.attempts) continue;
    if (state < CellState::left && !sources_[index].listed) continue;
    member::MemberView row = row_at(index);
    if (state < CellState::left && declines_bridge(row) && feed.orphans.size() < called_members_max)
      feed.orphans.insert(row.endpoint);
    if (row.status == MemberStatus::alive && std::ranges::count(feed.present, row.endpoint) > 0)
      continue;
    // A live member that could have sent a notice may have crashed just before its cell left.
    const bool leaves_with_cell =
        row.status == MemberStatus::failed
            ? feed.is_forced_out
            : row.status != MemberStatus::alive || sources_[index].cell_only;
    const bool leaves = is_leaving(row) || (state == CellState::left && leaves_with_cell);
    row.status = state == CellState::removed ? MemberStatus::none
                 : leaves                    ? MemberStatus::left
                                             : MemberStatus::failed;
    const bool retained =
        state == CellState::retained && !leaves && (!confirmed || is_serf_member(row));
    apply({&feed, feed.attempts, retained}, row);
  }
}

}  // namespace starling::fleet
