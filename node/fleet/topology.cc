#include "node/fleet/topology.h"

#include <algorithm>
#include <array>
#include <bit>

#include "core/swim/detect_time.h"
#include "core/swim/tree_position.h"
#include "core/swim/versions.h"
#include "node/fleet/table_check.h"
#include "node/incidents/locator.h"
#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"
#include "node/member/mirror/tag_text.h"
#include "node/order/host.h"

namespace starling::fleet {

namespace {

constexpr Duration topology_tick = std::chrono::seconds(1);
// A bridge without an ack first warns, and then resigns. A pause of its own process adds no ticks.
constexpr unsigned warning_ticks = 3, resignation_ticks = 10;
// By then, its successors have joined the backbone.
constexpr unsigned succession_ticks = 3 * resignation_ticks;
// The interval of a bridge's pings in its cell, and the ticks without an ack that make it try TCP.
constexpr unsigned cell_ping_ticks = 10, cell_silence_ticks = cell_ping_ticks + 5;
constexpr std::array bridge_ping{static_cast<std::byte>(DirectMessageKind::backbone_ping)},
    bridge_ack{static_cast<std::byte>(DirectMessageKind::backbone_ack)};
// New agents cannot tell a new fleet or cell from their own restart. Former peers contact them
// about once per tick, so this much silence is taken for their absence.
constexpr Duration founding_time = 4 * topology_tick;
// Outlasts a call of TableCheck that times out at every requester.
constexpr Duration other_cells_wait = 4 * founding_time;
// Longer than a leave whose broadcasts and handover all time out.
constexpr Duration leave_time_max = std::chrono::seconds(30);
// The ack of an agent that leaves or stops. Followed by its name, it is a warning of its leave, or
// from a member that is never a bridge, of its move.
constexpr std::array departing_ack{bridge_ack[0], std::byte{1}};
constexpr Duration relief_ping_interval = std::chrono::milliseconds(100);
constexpr Duration contacts_refresh_interval = std::chrono::seconds(30);
// The first request is only the kind.
constexpr std::array repeated_contacts_request{
    static_cast<std::byte>(DirectMessageKind::contacts_request), std::byte{1}};
// The whole backbone examines about this many random rows per tick, whatever its size.
constexpr std::uint32_t repairs_per_tick = 16;
// It resolves and dials a missing seed about as often as a flat cluster does.
constexpr std::uint32_t seed_lookups_per_tick = 2;
constexpr std::size_t successors_max = 8, candidates_max = 31, random_contacts_max = 6,
                      seed_dials_max = 8, former_cells_max = 8;
// Multiplied by the backbone's size, this limits it to about 17 changed summaries per second.
constexpr Duration summary_interval_per_member = std::chrono::milliseconds(20);

std::string hashed_label(const std::string& text, std::size_t bytes) {
  std::array<std::byte, 8> hash;
  Writer(hash).u64(hash_bytes(as_bytes(text), 0));
  return member::base64_encode(as_text(hash)).substr(0, bytes);
}

bool lists_alive(member::Member& cluster, std::string_view name) {
  const auto row = cluster.mirror().find(name);
  return row && row->status == MemberStatus::alive;
}

std::optional<std::uint64_t> minority_of(const member::MemberView& row) {
  const auto size =
      read_message<std::uint32_t>(as_bytes(find_tag(row.tags, minority_tag).value_or("")));
  if (!size) return std::nullopt;
  return *size;
}

EngineOptions backbone_options(EngineOptions options, const FleetOptions& fleet) {
  options.label = labels_of(fleet).backbone;
  options.keyring = {};
  options.entropy = {};
  options.meta = {};
  options.shards = 1;
  options.ungrouped = false;
  options.hosted = std::vector<HostedMember>();
  options.traces = incidents::Locator::traces();
  if (fleet.directory) options.traces |= trace_bit(TraceKind::suspect_started);  // for BridgeExits
  options.swim.streams = true;
  options.events = {};
  options.capacity.members_max = 65'536;
  options.capacity.hosted_max = 1;
  // The backbone carries no events, so these are the smallest valid sizes.
  options.capacity.logs_max = 16;
  options.capacity.log_store_bytes = 256u << 10;
  options.capacity.log_ring_bytes = std::bit_ceil(4 * options.tx_buffer_bytes());
  // Bridges change while a fleet grows, and each former one would otherwise stay for a day.
  options.serf = {.reconnect_timeout = options.serf.reconnect_timeout,
                  .tombstone_timeout = std::chrono::minutes(10),
                  .coordinates = false};
  return options;
}

}  // namespace

Labels labels_of(const FleetOptions& options) {
  const std::string& cluster = options.label;
  return {.cell = options.serf ? cluster : hashed_label("cell " + options.cell + " " + cluster, 5),
          .backbone = hashed_label("backbone " + cluster, 4),
          .fleet = hashed_label("fleet " + cluster, 6)};
}

void adapt_to_cell(const FleetOptions& options, EngineOptions& engine) {
  const Labels labels = labels_of(options);
  engine.label = labels.cell;
  engine.fleet_label = labels.fleet;
  // A cell's only bridge repeats each query of the fleet.
  engine.capacity.open_queries_max += engine.capacity.answerable_queries_max;
}

Topology::Topology(member::Member& cell, const EngineOptions& engine, FleetOptions options)
    : cell_(cell),
      options_(std::move(options)),
      backbone_options_(std::make_unique<EngineOptions>(backbone_options(engine, options_))),
      started_(now()),
      rng_(options_.seed),
      tick_(cell.context(), [this] { tick(); }),
      update_role_(cell.context(), [this] { update_role(); }) {
  cell_.attach(*this);
  // An empty response gives an unproven requester the cookie for one repeated request.
  cell_.direct().read(
      {DirectMessageKind::contacts_request}, [this](const ReplyTo& from, Bytes request) {
        std::vector<Contact> contacts = from.proven ? current_contacts() : std::vector<Contact>();
        // A contact without a name reports the departure. No member event may follow this response.
        if (!cell_.stays() && !contacts.empty())
          contacts.insert(contacts.begin(), {"", "", options_.advertise, options_.advertise});
        if (from.proven && is_joining() && std::ranges::count(requesters_, from.at) == 0) {
          if (requesters_.size() == random_contacts_max) requesters_.erase(requesters_.begin());
          requesters_.push_back(from.at);
        }
        if (contacts.empty() && request.size() > 1) return;
        cell_.direct().reply(
            from, as_bytes(encode_fitting(Contacts{}, contacts, direct_message_bytes_max)));
      });
  cell_.direct().read({DirectMessageKind::contacts}, [this](const ReplyTo& from, Bytes message) {
    const auto response = read_message<Contacts>(message);
    if (!response || !from.proven) return;
    if (seeker_ == from.at) seeker_.reset();
    if (sought_ == from.at) {
      sought_.reset();
      if (backbone_ == nullptr) {
        report_seeker(from.at);
      } else {
        cell_.direct().reply({.at = from.at, .fleet = true},
                             as_bytes(encode_fields(BridgeSought{options_.advertise})));
      }
    }
    if (response->contacts.raw.empty())
      return cell_.direct().reply(from, repeated_contacts_request);
    std::vector<Contact> contacts = response->contacts.to_vector();
    const bool departs =
        std::erase_if(contacts, [](const Contact& each) { return each.name.empty(); }) > 0;
    if (contacts.empty()) return;
    const bool on_backbone = contacts.front().gossip == from.at;
    const bool merged = backbone_ != nullptr && lists_alive(*backbone_, contacts.front().name);
    // A seed that is on a backbone stays lost until this agent lists it there.
    if (!departs && (!on_backbone || merged)) seeds_.set_state(from.at, Seeds::State::present);
    // The backbone would not show the leave of any other, so it serves only to merge.
    if (!on_backbone && merged && has_listed_other_cells()) forget_agent(from.at);
    if (!departs && on_backbone && contacts.front().cell != options_.cell) {
      outsider_ = {from.at, now()};
      seeker_.reset();
    }
    on_contacts(contacts);
  });
  cell_.direct().read({DirectMessageKind::backbone_ping}, [this](const ReplyTo& from, Bytes) {
    cell_.direct().reply(from, cell_.stays() ? Bytes(bridge_ack) : Bytes(departing_ack));
  });
  cell_.direct().read({DirectMessageKind::backbone_ack}, [this](const ReplyTo& from, Bytes ack) {
    if (ack.size() > departing_ack.size())
      return on_leave_warning(as_text(ack.subspan(departing_ack.size())));
    if (!from.proven) return;
    cell_ticks_ = 0;
    if (cell_.stays() || ack.size() > 1 || std::ranges::count(serving_bridges(), from.at) == 0)
      return;
    relieved_ = true;
    update_role_.after({});
  });
  cell_.direct().read({DirectMessageKind::bridge_sought},
                      std::bind_front(&Topology::on_sought, this));
  tick_.after(std::chrono::milliseconds(rng_.below(1000)));
}

Topology::~Topology() {
  cell_.direct().read({DirectMessageKind::contacts_request, DirectMessageKind::contacts,
                       DirectMessageKind::backbone_ping, DirectMessageKind::backbone_ack,
                       DirectMessageKind::bridge_sought},
                      {});
  if (backbone_ != nullptr) stop_backbone();
  cell_.detach(*this);
}

void Topology::assign_cell(std::string cell) {
  if (has_cell() && cell != options_.cell) {
    std::erase(former_cells_, options_.cell);
    if (former_cells_.size() == former_cells_max) former_cells_.erase(former_cells_.begin());
    former_cells_.push_back(options_.cell);
    const std::string warning = std::string(as_text(departing_ack)).append(cell_.name());
    for (const auto& [at, since] : std::exchange(leavers_, {})) {
      if (now() < since + leave_time_max)
        cell_.direct().reply({.at = at, .fleet = true}, as_bytes(warning));
    }
  }
  options_.cell = std::move(cell);
  started_ = now();
  if (delayed_until_ != Instant{}) delayed_until_ = started_ + start_delay;
  rank_bridges();  // former peers may have found the member since it got the label
  if (bridges_.empty() && !declines()) bridges_ = {{hash_name(cell_.name()), options_.advertise}};
  update_role_.after({});
}

void Topology::add_seeds(std::vector<Endpoint> seeds, const std::string& target) {
  std::erase(seeds, options_.advertise);
  for (const Endpoint& seed : seeds_.assign(target, seeds)) {
    next_request_ = now();
    bridge_changes.notify();
    if (options_.sequencer || options_.directory || backbone_ != nullptr) request_contacts(seed);
  }
}

void Topology::end_start_delay() {
  if (std::exchange(delayed_until_, Instant{}) != Instant{}) update_role_.after({});
}

void Topology::on_search(member::ClusterSearch search) {
  using enum member::ClusterSearch;
  if (cell_table_ != CellTable::confirmed)
    cell_table_ = search >= found ? CellTable::found : CellTable::searching;
  reached_at_ = search >= waiting ? std::min(reached_at_, now()) : Instant::max();
  update_role_.after({});
}

std::vector<Endpoint> Topology::known_agents() {
  std::vector<Endpoint> all, others = bridges();
  if (options_.directory && !has_listed_other_cells()) {  // see confirm_table()
    std::ranges::copy_if(requesters_, std::back_inserter(all),
                         [this](const Endpoint& at) { return !cell_.join_loop().has_peer_at(at); });
  }
  for (const Contact& contact : current_contacts()) all.push_back(contact.gossip);
  for (const Contact& contact : contacts_) others.push_back(contact.gossip);
  for (const Seeds::Seed& seed : seeds_.all()) others.push_back(seed.gossip);
  others.insert(others.end(), requesters_.begin(), requesters_.end());
  rng_.shuffle(std::span(others));
  for (const Endpoint& agent : others) {
    if (std::ranges::count(all, agent) == 0) all.push_back(agent);
  }
  std::erase(all, options_.advertise);
  return all;
}

void Topology::defer_founding(const Contact& peer) {
  founds_at_ = now() + founding_time;
  if (peer.cell != options_.cell) cells_awaited_until_ = now() + other_cells_wait;
}

void Topology::confirm_table() {
  // The peer may have reaped the other cells during a long outage of the backbone. Their bridges
  // still seek this directory, and known_agents() then names them first.
  if (options_.directory && !has_listed_other_cells() && now() < cells_awaited_until_) return;
  founds_at_ = {};
  update_link();
  if (!is_joining()) update_role_.after({});
}

void Topology::set_minority(std::optional<std::uint32_t> reached) {
  if (reached) reached = std::max(reached, minority_);  // samples must not keep changing the tag
  if (std::exchange(minority_, reached) != reached) update_role_.after({});
}

bool Topology::leads_minorities(const std::vector<Endpoint>& present) const {
  return std::ranges::all_of(siblings_, [&](const auto& sibling) {
    const auto& [name, gossip] = sibling;
    if (name == cell_.name() || std::ranges::count(present, gossip) > 0) return true;
    const auto reached = minority_of(*backbone_->mirror().find(name));
    return reached && std::pair(*reached, encode_fields(options_.advertise)) <
                          std::pair(std::uint64_t{minority_.value_or(0)}, encode_fields(gossip));
  });
}

bool Topology::has_lost_backbone() const {
  if (backbone_ == nullptr || !knows_other_cells()) return false;
  return !connected() || backbone_->mirror().living() <= siblings_.size();
}

bool Topology::lists_other_cell(MemberStatus status) const {
  return backbone_ != nullptr &&
         backbone_->mirror().any_of({.statuses = {status}},
                                    [this](const auto& row) { return !can_bridge(row); });
}

std::vector<Endpoint> Topology::remote_members(Duration age_max) {
  std::vector<Endpoint> all;
  if (backbone_ == nullptr) return all;
  member::MembersMirror::Walk walk;
  backbone_->mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const auto failed = failed_at_.find(hash_name(row.name));
    const bool counts = row.status == MemberStatus::alive ||
                        (failed != failed_at_.end() && now() < failed->second + age_max &&
                         !is_inherited(row.versions));
    const auto contact = counts ? contact_of(row) : std::nullopt;
    if (contact && contact->cell != options_.cell) all.push_back(contact->gossip);
  });
  return all;
}

std::vector<Endpoint> Topology::bridges() {
  std::vector<Endpoint> all;
  for (const auto& [hash, bridge] : bridges_) all.push_back(bridge);
  rng_.shuffle(std::span(all));
  return all;
}

std::vector<Endpoint> Topology::siblings() const {
  std::vector<Endpoint> all;
  for (const auto& [name, gossip] : siblings_) {
    if (name != cell_.name()) all.push_back(gossip);
  }
  return all;
}

void Topology::on_keyring(const Keyring& keyring) {
  if (backbone_ == nullptr) return;
  backbone_->keys().replace_local(keyring, [this](const std::string& error) {
    if (!error.empty()) cell_.context().log.err("fleet: Failed to rekey the backbone: {}", error);
  });
}

bool Topology::can_bridge(const member::MemberView& row) const {
  return find_tag(row.tags, cell_tag) == options_.cell;
}

std::optional<unsigned> Topology::bridge_rank() const {
  const auto own = bridges_.find(hash_name(cell_.name()));
  if (own == bridges_.end()) return std::nullopt;
  return static_cast<unsigned>(std::distance(bridges_.begin(), own));
}

bool Topology::is_first_bridge() const {
  const NameHash own = hash_name(cell_.name());
  return bridges_.contains(own) && std::ranges::none_of(siblings_, [&](const auto& sibling) {
           const NameHash hash = hash_name(sibling.first);
           return hash < own && bridges_.contains(hash);
         });
}

std::optional<std::string_view> Topology::own_bridge_tag() const {
  const auto own = cell_.mirror().find(cell_.name());
  return own ? find_tag(own->tags, bridge_tag) : std::nullopt;
}

bool Topology::declines() const {
  return !cell_.mirror().row_of(cell_.name()) || own_bridge_tag() == bridge_never;
}

bool Topology::is_former_peer(const events::Member& row) const {
  if (former_cells_.empty()) return false;
  const auto cell =
      row.meta.empty() ? std::nullopt : find_tag(as_text(row.meta.subspan(1)), cell_tag);
  return cell ? cell != options_.cell : lacks_bridge();  // a hosted member has no such tag
}

bool Topology::is_moving() const {
  return options_.automatic && lacks_bridge() && cell_.join_monitor().has_table() &&
         silent_ticks_ < warning_ticks;
}

bool Topology::lists_departed_candidate() const {
  using enum MemberStatus;
  return cell_.mirror().any_of({.statuses = {leaving, left, failed}}, [this](const auto& row) {
    return can_bridge(row) && find_tag(row.tags, bridge_tag) != bridge_never;
  });
}

void Topology::expect_other_cells() {
  other_cells_ =
      std::max(other_cells_, has_backbone_table() ? OtherCells::unmerged : OtherCells::expected);
}

std::string Topology::loading() const {
  if (other_cells_ == OtherCells::unmerged) {
    return "joining the backbone of another cell, whose seed has responded; allow TCP and UDP on "
           "the backbone port, or restart this agent if that cell is gone";
  }
  if (!lacks_bridge()) return {};
  return "no member of the cell can be a bridge: cell=" + options_.cell +
         "; start an agent or a managed node in it";
}

void Topology::track_seed(const Endpoint& gossip, MemberStatus status, Seeds::State if_lost) {
  seeds_.set_state(gossip, member::is_live_status(status) ? Seeds::State::present : if_lost);
}

// An agent that has left, or was reaped, must not be drawn back in when it next runs.
void Topology::forget_agent(const Endpoint& gossip) {
  if (outsider_.first == gossip) outsider_.second = Instant::min();
  seeds_.forget(gossip);
  std::erase_if(contacts_, [&](const Contact& contact) { return contact.gossip == gossip; });
}

// A former bridge that has left its cell can still have a failed row, which peers would dial.
void Topology::remove_if_left(std::string_view name) {
  const auto former = connected() ? backbone_->mirror().find(name) : std::nullopt;
  if (former && former->status == MemberStatus::failed && can_bridge(*former) &&
      cell_.mirror().find(name).value_or(member::MemberView{}).status == MemberStatus::left)
    backbone_->commands().send(commands::ForceLeave{.name = name}, {});
}

void Topology::on_member(const events::Member& event) {
  track_seed(event.endpoint, event.status, Seeds::State::lost_in_cell);
  if (event.name == cell_.name()) update_role_.after({});
  if (event.name == cell_.name() && event.status == MemberStatus::leaving) warn_decliners();
  if ((event.change == MemberEventKind::leave || event.status == MemberStatus::leaving) &&
      options_.automatic && declines() && !is_former_peer(event)) {
    std::erase_if(leavers_,
                  [&](const auto& each) { return now() >= each.second + leave_time_max; });
    leavers_.emplace(event.endpoint, now());
  }
  if (event.change == MemberEventKind::leave) {
    remove_if_left(event.name);
    forget_agent(event.endpoint);
  }
  // Its last events need current contacts if the bridges leave too.
  if (event.name == cell_.name() && event.status != MemberStatus::alive && backbone_ == nullptr) {
    for (const auto& [hash, bridge] : bridges_) request_contacts(bridge);
  }
  if (bridges_.size() == bridges_per_cell && Rank(false, hash_name(event.name)) > last_rank_)
    return;
  const auto row = cell_.mirror().find(event.name);
  if (bridges_.contains(hash_name(event.name)) || (row && rank_of(*row))) rank_bridges();
  // A new bridge owes no ack during its start delay, and a newer one can replace it meanwhile.
  if (event.change == MemberEventKind::join && bridges_.contains(hash_name(event.name)) &&
      connected() && backbone_->mirror().size() <= 1)
    acked_at_ = now();
  bridge_changes.notify();
  update_role_.after({});
}

// Gossip would reach them at different times, and the later ones would fail those that have moved.
void Topology::warn_decliners() {
  if (declines()) return;
  const std::string warning = std::string(as_text(departing_ack)).append(cell_.name());
  for (const Endpoint& at : decliners()) cell_.direct().reply({.at = at}, as_bytes(warning));
}

std::vector<Endpoint> Topology::decliners() const {
  std::vector<Endpoint> all;
  cell_.mirror().any_of({.statuses = {MemberStatus::alive}}, [&](const member::MemberView& row) {
    if (can_bridge(row) && find_tag(row.tags, bridge_tag) == bridge_never)
      all.push_back(row.endpoint);
    return false;
  });
  return all;
}

// A member that has moved ignores probes and offers, so an agent that leaves must not wait for it.
void Topology::on_leave_warning(std::string_view name) {
  if (!lists_alive(cell_, name)) return;
  const member::MemberView row = *cell_.mirror().find(name);
  const bool moves = find_tag(row.tags, bridge_tag) == bridge_never;
  if (moves) cell_.standing().record_move(row.endpoint);
  if (moves ? cell_.standing().has_moved(row.endpoint) : options_.automatic && declines())
    cell_.commands().send(commands::ForceLeave{.name = name, .ended = true}, {});
}

std::optional<Topology::Rank> Topology::rank_of(const member::MemberView& row) const {
  if (row.status != MemberStatus::alive || !can_bridge(row)) return std::nullopt;
  const auto tag = find_tag(row.tags, bridge_tag);
  if (tag == bridge_never) return std::nullopt;
  return Rank(tag.has_value(), hash_name(row.name));
}

void Topology::rank_bridges() {
  std::map<Rank, Endpoint> ranked;
  member::MembersMirror::Walk walk;
  cell_.mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    if (ranked.size() == bridges_per_cell &&
        Rank(false, hash_name(row.name)) > ranked.rbegin()->first)
      return;
    if (const std::optional<Rank> rank = rank_of(row)) ranked[*rank] = row.endpoint;
    if (ranked.size() > bridges_per_cell) ranked.erase(std::prev(ranked.end()));
  });
  bridges_.clear();
  for (const auto& [rank, gossip] : ranked) {
    bridges_[rank.second] = gossip;
    last_rank_ = rank;
  }
}

void Topology::on_backbone_member(std::string_view name) {
  siblings_.erase(std::string(name));
  lost_directories_.erase(std::string(name));
  for (member::Service* service : cell_.services()) service->on_remote_peers();
  const auto row = backbone_->mirror().find(name);
  failed_at_.erase(hash_name(name));
  if (!row) return void(std::erase_if(contacts_, [&](const auto& at) { return at.name == name; }));
  if (row->status == MemberStatus::failed) failed_at_[hash_name(name)] = now();
  remove_if_left(name);
  const auto contact = contact_of(*row);
  if (contact) track_seed(contact->gossip, row->status, Seeds::State::lost_on_backbone);
  if (contact && row->status == MemberStatus::left) {
    forget_agent(contact->gossip);
    contact_leaves.notify(contact->gossip);
  }
  if (contact) unsucceeded_.erase(contact->cell);
  if (contact && row->status == MemberStatus::failed && contact->cell != options_.cell)
    unsucceeded_[contact->cell] = contact->name;
  if (contact && !member::is_live_status(row->status) && find_tag(row->tags, directory_tag))
    lost_directories_[contact->name] = contact->gossip;
  if (find_tag(row->tags, cell_tag) != options_.cell) {
    // After an outage, the table can arrive before the response to TableCheck.
    if (!has_listed_other_cells() && is_joining() && founds_at_ != Instant{} && now() >= founds_at_)
      founds_at_ = now() + founding_time;
    other_cells_ = std::max(other_cells_, OtherCells::listed);
    reached_at_ = std::min(reached_at_, now());  // the only member of a cell has no other peers
  } else if (contact && row->status == MemberStatus::alive) {
    siblings_[contact->name] = contact->gossip;
    if (!cell_.stays()) update_role_.after({});  // see delays_leave()
  }
}

CellSummary Topology::summarize() {
  CellSummary summary{.serf = options_.serf, .alive = cell_.mirror().living()};
  summary.deserted = is_deserting();
  has_serf_members_ = false;
  std::map<NameHash, Endpoint> successors;
  member::MembersMirror::Walk walk;
  cell_.mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    summary.failed += row.status == MemberStatus::failed;
    summary.hosts += member::is_live_status(row.status) && !incidents::is_hosted(row.versions);
    has_serf_members_ |=
        member::is_live_status(row.status) && (row.versions.abilities & ability_logs) == 0;
    if (!member::is_live_status(row.status) || !can_bridge(row)) return;
    summary.has_decliners |= find_tag(row.tags, bridge_tag) == bridge_never;
    const NameHash hash = hash_name(row.name);
    if (bridges_.contains(hash) ||
        (successors.size() == successors_max && hash > successors.rbegin()->first))
      return;
    successors[hash] = row.endpoint;
    if (successors.size() > successors_max) successors.erase(std::prev(successors.end()));
  });
  for (const auto& [hash, gossip] : successors) summary.successors.push_back(gossip);
  if (summary.hosts > bridges_per_cell + successors_max) return summary;
  for (const auto& [hash, gossip] : bridges_) {
    if (gossip != options_.advertise) summary.successors.push_back(gossip);
  }
  return summary;
}

std::vector<CellInfo> Topology::cells() {
  // Sorts a cell's live members before its failed ones, and each by rank.
  std::map<std::tuple<std::string_view, bool, NameHash>, member::MemberView> rows;
  member::MembersMirror::Walk walk;
  backbone_->mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const auto cell = find_tag(row.tags, cell_tag);
    const bool failed = row.status == MemberStatus::failed;
    if (cell && (failed || row.status == MemberStatus::alive))
      rows[{*cell, failed, hash_name(row.name)}] = row;
  });
  std::vector<CellInfo> all;
  for (const auto& [key, row] : rows) {
    const auto [cell, failed, hash] = key;
    CellSummary summary = cell == options_.cell ? summarize() : summary_of(row);
    std::vector<Endpoint> candidates = std::exchange(summary.successors, {});
    if (all.empty() || all.back().name != cell) {
      all.push_back({.name = std::string(cell),
                     .zone = std::string(find_tag(row.tags, zone_tag).value_or("")),
                     .summary = summary,
                     .abandoned = failed});
    }
    CellInfo& info = all.back();
    info.summary.has_decliners |= summary.has_decliners;
    info.summary.deserted &= failed || summary.deserted;
    const auto contact = contact_of(row);
    if (!contact) continue;
    if (!failed && info.bridges.size() < bridges_per_cell) info.bridges.push_back(contact->gossip);
    if (!info.bridges.empty()) continue;
    info.abandoned &= now() >= failed_at_[hash] + succession_time;
    // A bridge that failed long ago may have known a much smaller cell.
    info.summary.alive = std::max(info.summary.alive, summary.alive);
    info.summary.hosts = std::max(info.summary.hosts, summary.hosts);
    candidates.push_back(contact->gossip);
    for (const Endpoint& each : candidates) {
      if (info.candidates.size() < candidates_max && std::ranges::count(info.candidates, each) == 0)
        info.candidates.push_back(each);
    }
  }
  return all;
}

void Topology::tick() {
  tick_.after(topology_tick);
  update_role();
  if (backbone_ != nullptr) {
    repair_backbone();
    ping_backbone();
    merge_cell();
    if (is_joining()) join_prober(*backbone_);
    if (cell_table_ == CellTable::searching && !cell_.join_monitor().has_table())
      join_prober(cell_);
  } else if (!lacks_bridge() || !has_cell()) {
    silent_ticks_ = 0;
  } else if (++silent_ticks_ == warning_ticks) {
    cell_.context().log.warn("fleet: Other cells are unreachable: {}", loading());
  }
  if (!cell_.has_ended()) {
    ping_cell();
    review_resignation();
  }
  for (const Seeds::Seed& seed : seeds_.all()) {
    if (seed.state != Seeds::State::unheard) cell_.join_loop().report_heard(seed.target);
  }
  if (now() < next_request_) return;
  if (backbone_ != nullptr && !seeds_.all().empty()) return request_from_seed();
  if (!bridges_.empty()) request_contacts(bridges().front());
}

// An isolated engine needs a minute to declare its peers failed, and then blames them.
void Topology::ping_backbone() {
  if (bridges_.size() <= 1 && backbone_->mirror().living() <= 1) acked_at_ = now();
  const Duration silence = now() - acked_at_;
  silent_ticks_ = silence > topology_tick * 3 / 2 && !is_leaving() ? silent_ticks_ + 1 : 0;
  if (silent_ticks_ == warning_ticks) {
    cell_.context()
        .log.refused("backbone")
        .warn("fleet: No member of the backbone responds; allow UDP and TCP on the backbone port");
  }
  // The successors have not reached another cell either, so the seeker has failed.
  if (silent_ticks_ >= succession_ticks && backbone_->mirror().living() <= siblings_.size())
    seeker_.reset();
  if (seeker_) request_contacts(*seeker_);
  // The members of the own cell usually suffice, and their traffic stays in the zone.
  const bool overdue = silent_ticks_ > 0;
  for (const auto& [name, gossip] : siblings_) {
    if (name == cell_.name()) continue;
    backbone_->direct().send(name, bridge_ping);
    if (!overdue) return;
  }
  for (int i = 0; i < (overdue ? 8 : 1); ++i) backbone_->direct().send_to_random_peer(bridge_ping);
}

// TCP probes keep a bridge alive in its cell, but its duties need UDP. A push/pull shows that the
// silent successors run, and a later one carries the resignation to them.
void Topology::ping_cell() {
  if (!bridge_rank() && own_bridge_tag() != bridge_resigned) cell_ticks_ = 0;
  if (++cell_ticks_ < cell_ping_ticks) return;
  std::vector<Endpoint> peers = summarize().successors;
  for (const auto& [hash, bridge] : bridges_) std::erase(peers, bridge);
  if (!bridge_rank()) peers = bridges();
  if (peers.empty()) return void(cell_ticks_ = 0);
  std::ranges::rotate(peers, peers.begin() + cell_ticks_ % std::ssize(peers));
  if (cell_ticks_ == cell_ping_ticks) peers.resize(1);
  for (const Endpoint& peer : peers) cell_.direct().reply({.at = peer}, bridge_ping);
  if (cell_ticks_ < cell_silence_ticks || backbone_ == nullptr || std::exchange(dialing_, true))
    return;
  cell_.commands().send(commands::Join{.at = peers.front()}, [this](const events::Done& done) {
    // After a partition, an ack arrives meanwhile.
    cell_.context().timers.after(4 * topology_tick, [this, ok = done.result == CommandResult::ok] {
      dialing_ = false;
      if (!ok || cell_ticks_ < cell_silence_ticks || own_bridge_tag()) return;
      cell_.context().log.warn(
          "fleet: Resigning as a bridge, because the cell responds only to TCP; allow UDP on the "
          "gossip port");
      bridge_tag_changes.notify(bridge_resigned);
    });
  });
}

void Topology::review_resignation() {
  if (const auto tag = own_bridge_tag(); tag == bridge_resigned) {
    const bool works = connected() && silent_ticks_ == 0 && acked_at_ > backbone_started_ &&
                       cell_ticks_ <= cell_ping_ticks;
    const bool outranked =
        bridges_.size() == bridges_per_cell && Rank(false, hash_name(cell_.name())) > last_rank_;
    if (works || outranked) bridge_tag_changes.notify("");
  } else if (tag == bridge_never && (options_.directory || options_.sequencer)) {
    cell_.context()
        .log.refused("bridge tag")
        .warn(
            "fleet: A directory or sequencer is a bridge if its cell has no other; replace the tag "
            "{}={} with {}={}",
            bridge_tag, bridge_never, bridge_tag, bridge_last);
    bridge_tag_changes.notify(bridge_last);
  } else if (!tag && backbone_ != nullptr && silent_ticks_ >= resignation_ticks && bridge_rank() &&
             cell_.mirror().living() > bridges_per_cell) {
    bridge_tag_changes.notify(bridge_resigned);
  }
}

// A resigned bridge keeps its engine, to notice the backbone's return. Only three per cell do so,
// because a long outage makes every member resign.
bool Topology::is_on_probation() const {
  if (own_bridge_tag() != bridge_resigned || cell_ticks_ >= cell_silence_ticks) return false;
  unsigned earlier = 0;
  member::MembersMirror::Walk walk;
  cell_.mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    earlier += row.status == MemberStatus::alive &&
               find_tag(row.tags, bridge_tag) == bridge_resigned &&
               hash_name(row.name) < hash_name(cell_.name());
  });
  return earlier < bridges_per_cell;
}

void Topology::request_from_seed() {
  const std::span<const Seeds::Seed> seeds = seeds_.all();
  // After a restart of the fleet, most seeds may still be down. The response of an unconfigured one
  // can end its use, which must precede its leave.
  for (const Seeds::Seed& seed : seeds) {
    if (!has_listed_other_cells() || seed.target.empty()) request_contacts(seed.gossip);
  }
  if (!has_listed_other_cells() || seeds.empty()) return;
  const Seeds::Seed& drawn = seeds[rng_.next() % seeds.size()];
  if (!drawn.target.empty()) request_contacts(drawn.gossip);
}

void Topology::update_role() {
  if (!has_cell() || cell_.has_ended()) return;
  const bool permanent = options_.directory || options_.sequencer;
  if (!permanent && now() < delayed_until_) return update_role_.at(delayed_until_);
  const bool alive = lists_alive(cell_, cell_.name());
  if (link_ == Link::left && alive)
    stop_backbone();  // an agent that leaves still takes the routes of its events from it
  const bool awaits_successor = connected() && serving_bridges().empty();
  if (alive && (permanent || bridge_rank() || awaits_successor || is_on_probation())) {
    needed_at_ = now();
    if (backbone_ == nullptr) start_backbone();
  } else if (backbone_ != nullptr && !is_leaving() &&
             (!alive || now() >= needed_at_ + handover_time)) {
    // The last events of an agent that leaves still need routes.
    if (!alive && is_joining() && backbone_->mirror().living() <= 1) return;
    if (!alive && delays_leave()) return bridges_.empty() ? publish_tags() : void();
    link_ = Link::leaving;
    backbone_->leave([this](const events::Done&) { link_ = Link::left; });
    bridge_changes.notify();
  }
  if (backbone_ == nullptr || is_leaving()) return;
  publish_tags();
  update_link();
  role_changes.notify();
}

// A cell whose bridges have all left the backbone has left the fleet. While it has other members, a
// bridge therefore fails rather than leave before another one has responded that it stays. Of
// bridges that leave together, the last one gets no such response.
bool Topology::delays_leave() {
  if (!connected() || relieved_ ||
      !cell_.mirror().any_of({.statuses = {MemberStatus::alive}}, [](const auto&) { return true; }))
    return false;
  if (now() >= relief_ping_at_) {
    for (const Endpoint& bridge : serving_bridges())
      cell_.direct().reply({.at = bridge}, bridge_ping);
    relief_ping_at_ = now() + relief_ping_interval;
  }
  update_role_.at(relief_ping_at_);
  if (bridges_.empty() && !std::exchange(warned_of_leave_, true)) {
    cell_.context()
        .log.refused("last bridge")
        .warn(
            "fleet: The last bridge leaves, so the cell's other members lose the fleet: cell={}; "
            "start an agent in that cell, and join one of them",
            options_.cell);
  }
  return true;
}

std::vector<Endpoint> Topology::serving_bridges() const {
  std::vector<Endpoint> all;
  for (const auto& [name, gossip] : siblings_) {
    if (bridges_.contains(hash_name(name))) all.push_back(gossip);
  }
  return all;
}

void Topology::update_link() {
  if (is_joining()) {
    const bool confirmed = founds_at_ == Instant{};
    const bool waits = other_cells_ == OtherCells::expected ||
                       (other_cells_ == OtherCells::listed && !confirmed && !joining_.empty());
    if (waits || now() < founds_at_ ||
        backbone_->join_monitor().state() == member::JoinState::loading)
      return;
  }
  link_ = now() - acked_at_ > isolation_time ? Link::isolated : Link::serving;
}

bool Topology::has_cell_table() {
  using enum member::JoinState;
  const member::JoinState state = cell_.join_monitor().state();
  if (cell_table_ == CellTable::confirmed) return true;
  if (state == loading) return false;
  if (state == alone) {
    if (!has_backbone_table() || !siblings().empty()) return false;
    // The cell may have yet to replace its failed bridges.
    const auto is_recent = [this](const member::MemberView& row) {
      const auto failed = failed_at_.find(hash_name(row.name));
      return can_bridge(row) &&
             (failed == failed_at_.end() || now() < failed->second + founding_time);
    };
    if (backbone_->mirror().any_of({.statuses = {MemberStatus::failed}}, is_recent)) return false;
    cell_table_ = CellTable::confirmed;
    return true;
  }
  // Of two parts that cannot merge, the larger one is the cell.
  const bool whole = cell_table_ == CellTable::found &&
                     std::ranges::all_of(siblings_, [this](const auto& sibling) {
                       const auto listed = cell_.mirror().find(sibling.first);
                       if (listed && listed->status != MemberStatus::failed) return true;
                       const member::MemberView row = *backbone_->mirror().find(sibling.first);
                       return (listed || merge_has_failed()) &&
                              minority_of(row).value_or(summary_of(row).hosts) <= summarize().hosts;
                     });
  if (whole && has_backbone_table()) cell_table_ = CellTable::confirmed;
  return whole;
}

member::Tags Topology::backbone_tags() {
  member::Tags tags{{cell_tag, options_.cell},
                    {std::string(zone_tag), options_.zone},
                    {std::string(detect_tag), "1s"},
                    {gossip_tag, encode_fields(options_.advertise)},
                    {summary_tag, summary_}};
  if (options_.directory) tags[directory_tag] = "all";
  // A new member of a smaller part has seen no failure, and must not make the largest part yield.
  if (minority_ || (merge_has_failed() && !has_cell_table()))
    tags[minority_tag] = encode_fields(minority_.value_or(0));
  // A sequencer that leaves its cell may fail on the backbone, where it would keep its topics.
  const bool sequences = lists_alive(cell_, cell_.name());
  for (const auto& [key, value] : member::decode_tags(cell_.mirror().find(cell_.name())->tags)) {
    if ((key == detect_tag && value != "off") ||
        (sequences && key.starts_with(order::sequencer_tag)))
      tags[key] = value;
  }
  auto summary = read_message<CellSummary>(as_bytes(summary_)).value_or(CellSummary{});
  while (!summary.successors.empty() && !member::metadata_of(tags, Versions().delegate_max)) {
    summary.successors.pop_back();
    tags[summary_tag] = encode_fields(summary);
  }
  return tags;
}

void Topology::publish_tags() {
  const CellSummary summary = summarize();
  // Key requests and placements depend on these flags.
  const auto earlier = read_message<CellSummary>(as_bytes(summary_)).value_or(CellSummary{});
  const bool is_urgent =
      summary.has_decliners > earlier.has_decliners || summary.deserted != earlier.deserted;
  if ((is_urgent || (is_first_bridge() && now() >= next_summary_)) &&
      std::exchange(summary_, encode_fields(summary)) != encode_fields(summary)) {
    next_summary_ = now() + std::ssize(backbone_->mirror()) * summary_interval_per_member;
  }
  member::Tags tags = backbone_tags();
  if (tags == published_) return;
  published_ = std::move(tags);
  const auto meta = member::metadata_of(published_, Versions().delegate_max);
  if (!meta) return cell_.context().log.err("fleet: Failed to set backbone tags: {}", meta.error());
  backbone_->commands().send(commands::SetMeta{.meta = as_bytes(*meta)}, {});
}

// Parts of one cell that have formed separately meet on the backbone.
void Topology::merge_cell() {
  if (std::ranges::all_of(siblings_, [this](const auto& each) {
        const auto row = cell_.mirror().find(each.first);
        return row && row->status != MemberStatus::failed;
      }))
    whole_at_ = now();
  const auto sibling =
      std::next(siblings_.begin(), rng_.below(static_cast<std::uint32_t>(siblings_.size()) + 1));
  const bool busy = merge_ == Merge::dialing || merge_ == Merge::redialing;
  if (busy || is_leaving() || sibling == siblings_.end()) return;
  const auto row = cell_.mirror().find(sibling->first);
  if (row && row->status != MemberStatus::failed) return;
  merge_ = merge_has_failed() ? Merge::redialing : Merge::dialing;
  cell_.commands().send(
      commands::Join{.at = sibling->second, .ignore_old = !row},
      [this, peer = sibling->first, known = row.has_value()](const events::Done& done) {
        merge_ = done.result == CommandResult::ok ? Merge::idle : Merge::failed;
        if (!merge_has_failed() || known) return;
        cell_.context()
            .log.refused("cell merge")
            .warn(
                "fleet: Failed to merge two cells with one name: cell={} peer={}; give all of "
                "their "
                "agents the same -cell-serf",
                options_.cell, peer);
      });
}

// Peers that have not noticed a restart only probe this member.
void Topology::join_prober(member::Member& cluster) {
  if (cluster.join_monitor().state() == member::JoinState::loading) return;
  cluster.commands().request_stats([&cluster](const Stats* stats) {
    if (stats == nullptr || stats->unknown_prober.at.address.empty()) return;
    cluster.commands().send(
        commands::Join{.at = stats->unknown_prober.at, .announce = true, .ignore_old = true}, {});
  });
}

void Topology::start_backbone() {
  summary_ = encode_fields(summarize());
  published_ = backbone_tags();
  EngineOptions options = *backbone_options_;
  options.keyring = cell_.keys().keyring();
  const auto meta = member::metadata_of(published_, options.versions.delegate_current);
  options.meta = meta.value_or("");
  auto runner =
      meta ? cell_.context().host.start_engine(
                 std::move(options), {.resolve_name_conflicts = false, .key_queries = false})
           : std::unexpected(meta.error());
  const member::Logger& log = cell_.context().log;
  if (!runner && bridge_rank() && !own_bridge_tag()) bridge_tag_changes.notify(bridge_resigned);
  if (!runner)
    return log.refused("backbone")
        .err("fleet: Failed to start the backbone engine, will retry: {}", runner.error());
  runner_ = std::move(*runner);
  backbone_ = &runner_->member();
  link_ = Link::joining;
  backbone_->join_monitor().on_update([this] { update_role_.after({}); });
  backbone_rows_ = backbone_->mirror().changes().add([this, &log](const auto& change) {
    const events::Member& row = change.event;
    if (row.change)
      log.routine("backbone-member")
          .debug("fleet: Backbone member changed: name={} status={}", row.name,
                 to_text(row.status));
    on_backbone_member(row.name);
  });
  backbone_->direct().read({DirectMessageKind::backbone_ping}, [this](const ReplyTo& from, Bytes) {
    backbone_->direct().reply(from, bridge_ack);
  });
  backbone_->direct().read({DirectMessageKind::backbone_ack}, [this](const ReplyTo& from, Bytes) {
    const auto is_sender = [&](const auto& sibling) {
      return backbone_->mirror().find(sibling.first)->endpoint == from.at;
    };
    if (!from.proven || (seeker_ && std::ranges::any_of(siblings_, is_sender))) return;
    acked_at_ = now();
    seeker_.reset();
  });
  backbone_changes.notify(backbone_);
  acked_at_ = whole_at_ = next_request_ = backbone_started_ = now();
  cells_awaited_until_ = now() + founding_time;
  founds_at_ = std::max(now() + start_delay,
                        cell_table_ == CellTable::searching ? started_ + founding_time : now());
  request_from_seed();
  repair_backbone();
}

void Topology::stop_backbone() {
  contacts_ = current_contacts();
  backbone_changes.notify(nullptr);
  backbone_rows_ = {};
  backbone_->direct().read({DirectMessageKind::backbone_ping, DirectMessageKind::backbone_ack}, {});
  backbone_ = nullptr;
  siblings_.clear();
  lost_directories_.clear();
  unsucceeded_.clear();
  seeker_.reset();
  failed_at_.clear();
  joining_.clear();
  dialed_seeds_.clear();
  link_ = Link::off;
  other_cells_ = std::min(other_cells_, OtherCells::expected);
  runner_.reset();
}

// A response leads to a join if its sender is missing from the backbone; see on_contacts().
void Topology::repair_backbone() {
  const auto living = static_cast<std::uint32_t>(backbone_->mirror().living());
  if (living <= 2 * bridges_per_cell) {  // the backbone may consist of this cell alone
    for (const Contact& contact : contacts_) {
      // One that has left may run again, outside the fleet.
      const auto lists_left = [&](member::Member& cluster) {
        return cluster.mirror().find(contact.name).value_or(member::MemberView{}).status ==
               MemberStatus::left;
      };
      if (!lists_alive(*backbone_, contact.name) && !lists_left(*backbone_) && !lists_left(cell_))
        request_contacts(contact.gossip);
    }
  }
  if (living <= 1) {
    for (const auto& [hash, bridge] : bridges_) request_contacts(bridge);
  }
  const std::uint32_t draw = rng_.below(living + 1);
  seek_lost_seeds(draw);
  if (draw <= seed_lookups_per_tick && now() > backbone_started_) dial_seed();
  if (draw > repairs_per_tick) return;
  seek_successor();
  // A directory that restarts without seeds would soon take its own cell for the whole fleet.
  if (!lost_directories_.empty()) {
    const auto count = static_cast<std::uint32_t>(lost_directories_.size());
    request_contacts(std::next(lost_directories_.begin(), rng_.below(count))->second);
  }
  const auto row = random_backbone_row();
  if (!row || row->status != MemberStatus::failed) return;
  if (const auto contact = contact_of(*row)) request_contacts(contact->gossip);
}

// A failed bridge may have been the only contact of its successors.
void Topology::seek_successor() {
  if (unsucceeded_.empty()) return;
  const auto cell =
      std::next(unsucceeded_.begin(), rng_.below(static_cast<std::uint32_t>(unsucceeded_.size())));
  const auto row = backbone_->mirror().find(cell->second);
  const std::vector<Endpoint> successors =
      row ? summary_of(*row).successors : std::vector<Endpoint>();
  if (successors.empty()) return void(unsucceeded_.erase(cell));
  sought_ = successors[rng_.next() % successors.size()];
  request_contacts(*sought_);
}

// Bridges that reach only each other cannot tell that from a partition of their cell. Once another
// cell has reached a successor, their own acks no longer count, so that they resign.
void Topology::on_sought(const ReplyTo& from, Bytes message) {
  const auto sought = read_message<BridgeSought>(message);
  // A new member cannot tell yet whether its seed is in its own cell.
  if (!sought || sought->seeker == options_.advertise) return;
  if (!bridge_rank()) return from.fleet ? report_seeker(sought->seeker) : void();
  if (backbone_ == nullptr || from.fleet || now() < outsider_.second + isolation_time) return;
  if (!std::exchange(seeker_, sought->seeker)) request_contacts(*seeker_);
}

void Topology::report_seeker(const Endpoint& seeker) {
  const std::string message = encode_fields(BridgeSought{seeker});
  for (const auto& [hash, bridge] : bridges_)
    cell_.direct().reply({.at = bridge}, as_bytes(message));
}

// No other cell seeks the successors of bridges that it has never listed.
void Topology::seek_seed_outside() {
  const std::span<const Seeds::Seed> seeds = seeds_.all();
  if (seeds.empty()) return;
  const Seeds::Seed& seed = seeds[rng_.next() % seeds.size()];
  if (seed.target.empty() || cell_.join_loop().has_peer_at(seed.gossip)) return;
  sought_ = seed.gossip;
  request_contacts(*sought_);
}

// `draw` is uniform up to the backbone's size, and selects the few members that act in this tick.
void Topology::seek_lost_seeds(std::uint32_t draw) {
  for (const auto& [gossip, target, state] : seeds_.all()) {
    if (state == Seeds::State::present || (state == Seeds::State::unheard && target.empty()))
      continue;
    const bool in_cell = state == Seeds::State::lost_in_cell;
    if (in_cell || draw <= repairs_per_tick) request_contacts(gossip);
    if ((in_cell || draw <= seed_lookups_per_tick) && seeds_.is_missing(target))
      cell_.join_loop().report_missing(target);
  }
  // A minority of the backbone needs longer than founding_time to declare a seed failed.
  if (draw > repairs_per_tick || seeds_.all().empty()) return;
  backbone_->commands().request_stats([this](const Stats* stats) {
    if (stats == nullptr || stats->paths_degraded == 0) return;
    for (const auto& [gossip, target, state] : seeds_.all()) {
      if (state == Seeds::State::present && !target.empty()) request_contacts(gossip);
    }
  });
}

// Contacts need UDP. A cell without it must still appear on the backbone, so that a cold start
// waits for its KV entries.
void Topology::dial_seed() {
  std::vector<Endpoint> silent;
  for (const auto& [gossip, target, state] : seeds_.all()) {
    if (state != Seeds::State::present && !dialed_seeds_.contains(gossip) &&
        !(target.empty() && has_listed_other_cells()))
      silent.push_back(gossip);
  }
  if (silent.empty() || is_leaving() || dialed_seeds_.size() == seed_dials_max) return;
  const Endpoint seed = *dialed_seeds_.insert(silent[rng_.next() % silent.size()]).first;
  const int offset = backbone_->engine().options().advertise.port - options_.advertise.port;
  const Endpoint at = options_.backbone_of
                          ? options_.backbone_of(seed)
                          : Endpoint{seed.address, static_cast<std::uint16_t>(seed.port + offset)};
  const auto dialed = [this, seed](const events::Done& done) {
    dialed_seeds_.erase(seed);
    // A seed that has just left still accepts a join, so a lost one must return with its row.
    const auto known = std::ranges::find(seeds_.all(), seed, &Seeds::Seed::gossip);
    if (done.result == CommandResult::ok && known != seeds_.all().end() &&
        known->state == Seeds::State::unheard)
      seeds_.set_state(seed, Seeds::State::present);
  };
  backbone_->commands().send(commands::Join{.at = at, .announce = true, .ignore_old = true},
                             dialed);
}

void Topology::request_contacts(const Endpoint& to) {
  if (to == options_.advertise) return;
  cell_.direct().reply({.at = to, .fleet = true}, Bytes(repeated_contacts_request).first(1));
}

void Topology::on_contacts(std::vector<Contact> contacts) {
  const Contact first = contacts.front();
  const bool has_other_cells = std::ranges::any_of(
      contacts, [this](const Contact& contact) { return contact.cell != options_.cell; });
  // A new agent trusts its seed more than the bridges of its cell, which may be new as well.
  const bool keeps_earlier = backbone_ != nullptr || (knows_other_cells() && !contacts_.empty() &&
                                                      now() < started_ + 2 * start_delay);
  if (!keeps_earlier) other_cells_ = OtherCells::unseen;
  if (!keeps_earlier && !has_other_cells && bridges_.contains(hash_name(first.name)))
    seek_seed_outside();
  if (has_other_cells) other_cells_ = std::max(other_cells_, OtherCells::expected);
  // A bridge keeps its earlier contacts if the sender is a new bridge that has none. It needs the
  // sender's contacts if the sender's backbone port is blocked.
  if (has_other_cells ? !has_listed_other_cells() : !keeps_earlier) contacts_ = std::move(contacts);
  bridge_changes.notify();
  // A bridge that entered the backbone through a new bridge of its cell may lack most of the table.
  const bool outside = first.cell != options_.cell;
  if (backbone_ == nullptr ||
      (lists_alive(*backbone_, first.name) && (other_cells_ == OtherCells::joined || !outside))) {
    // A new agent refreshes its contacts more often, because the fleet may still be forming.
    const Duration interval = std::min((now() - started_) / 2, contacts_refresh_interval);
    const bool sufficient = backbone_ == nullptr && has_other_cells;
    // An ordinary agent would not notice that a contact of its earlier run leaves.
    if (sufficient && interval == contacts_refresh_interval) seeds_.forget_all();
    next_request_ = now() + (sufficient ? contacts_refresh_interval : interval);
    return;
  }
  join_backbone(first);
}

void Topology::join_backbone(const Contact& peer) {
  // A join of an unreachable peer lasts until its timeout, and must not delay other joins.
  Duration pause = joining_.empty() ? Duration{} : topology_tick;
  // TableCheck asks for one after each response, for as long as its peer has suspects.
  if (lists_alive(*backbone_, peer.name) &&
      (other_cells_ == OtherCells::joined || peer.cell == options_.cell))
    pause = std::clamp((now() - backbone_started_) / 4, pause, topology_tick);
  if (now() < join_started_ + pause || is_leaving() || peer.name == cell_.name() ||
      !joining_.insert(peer.name).second)
    return;
  join_started_ = now();
  // Join intents would be most of a new backbone's gossip. TableCheck sends one if it is needed.
  backbone_->commands().send(
      commands::Join{.at = peer.backbone, .ignore_old = true},
      [this, peer, outside = peer.cell != options_.cell](const events::Done& done) {
        joining_.erase(peer.name);
        if (outside && done.result == CommandResult::ok) other_cells_ = OtherCells::joined;
        update_role_.after({});
        if (done.result == CommandResult::ok) return;
        cell_.context()
            .log.refused("backbone join")
            .warn(
                "fleet: Failed to join the backbone, will retry: peer={} address={}; allow TCP and "
                "UDP to this port",
                peer.name, member::format_endpoint(peer.backbone));
      });
}

std::optional<member::MemberView> Topology::random_backbone_row() {
  std::optional<member::MemberView> found;
  member::MembersMirror::Walk walk(rng_.below(std::max(1u, backbone_->mirror().rows())));
  backbone_->mirror().visit_more(walk, 1, [&](const member::MemberView& row) { found = row; });
  return found;
}

std::optional<Contact> Topology::random_contact() {
  const auto row = backbone_ != nullptr ? random_backbone_row() : std::nullopt;
  if (!row || row->status != MemberStatus::alive || row->name == cell_.name()) return std::nullopt;
  if (backbone_->standing().leaves(row->endpoint)) return std::nullopt;
  return contact_of(*row);
}

std::optional<std::vector<Endpoint>> Topology::backbone_peers() {
  const bool joins = !is_leaving() && (backbone_ != nullptr || bridge_rank()) &&
                     !(has_backbone_table() && has_cell_table());
  // A fleet of one cell does not need its backbone.
  if (!has_cell() || (joins && (knows_other_cells() || silent_ticks_ < warning_ticks)))
    return std::nullopt;
  std::vector<Endpoint> peers;
  if (backbone_ == nullptr) return peers;
  member::MembersMirror::Walk walk;
  backbone_->mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const std::optional<Contact> contact = contact_of(row);
    if (contact && row.status == MemberStatus::alive && row.name != cell_.name())
      peers.push_back(contact->gossip);
  });
  return peers;
}

std::vector<Endpoint> Topology::remote_agents() const {
  std::vector<Endpoint> all;
  for (const Contact& contact : contacts_) {
    if (contact.cell != options_.cell) all.push_back(contact.gossip);
  }
  if (!all.empty()) return all;
  for (const Seeds::Seed& seed : seeds_.all()) all.push_back(seed.gossip);
  return all;
}

std::optional<Endpoint> Topology::unlisted_bridge() const {
  const auto& [gossip, heard_at] = outsider_;
  if (now() >= heard_at + isolation_time || !has_listed_other_cells() ||
      lists_other_cell(MemberStatus::alive))
    return std::nullopt;
  return gossip;
}

std::optional<Endpoint> Topology::random_remote_agent() {
  if (const auto bridge = unlisted_bridge()) return bridge;
  const std::vector<Endpoint> all = remote_agents();
  if (all.empty() || has_listed_other_cells()) return std::nullopt;
  return all[rng_.next() % all.size()];
}

std::vector<Contact> Topology::current_contacts() {
  if (backbone_ == nullptr) return contacts_;
  std::vector<Contact> contacts;
  const auto add = [&](const std::optional<Contact>& contact) {
    if (contact && std::ranges::count(contacts, *contact) == 0) contacts.push_back(*contact);
  };
  if (lists_alive(*backbone_, cell_.name()))
    add(contact_of(*backbone_->mirror().find(cell_.name())));
  // Former bridges can outnumber the live ones.
  for (std::size_t i = 0; i < 8 * random_contacts_max && contacts.size() <= random_contacts_max;
       ++i)
    add(random_contact());
  return contacts;
}

}  // namespace starling::fleet
