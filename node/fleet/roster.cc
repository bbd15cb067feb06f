#include "node/fleet/roster.h"

#include "core/swim/tree_position.h"
#include "node/fleet/table_check.h"
#include "node/order/host.h"

namespace starling::fleet {

namespace {

// The roster fits one message, even with the largest names and tags.
constexpr std::size_t roster_bytes_max = Call::message_bytes_max - 4096;
// By then, a new first bridge has normally broadcast its roster.
constexpr Duration announcement_time = Topology::start_delay + std::chrono::seconds(1);
// In the roster, the directory_tag of a directory that the backbone has failed.
constexpr const char* without_backbone = "failed";
// The first roll call of a sequencer delays its replacement.
constexpr Duration sequencer_call_interval = RollCall::fast_interval / 4;

}  // namespace

Roster::Roster(Topology& topology, Channels& channels, RollCalls& roll_calls)
    : topology_(topology),
      channels_(channels),
      roll_calls_(roll_calls),
      server_(channels, {.kind = ChannelKind::roster,
                         .available = [this] { return topology_.connected(); },
                         .handler =
                             [this](Bytes, const std::shared_ptr<Reply>& reply) {
                               reply->send(encode_fields(rows_));
                               reply->finish();
                             }}),
      fetch_(channels.context(), [this] { fetch(); }),
      publish_(channels.context(), [this] { publish(); }),
      roles_(topology.role_changes.add([this] { publish(); })) {
  topology.cell().attach(*this);
  backbone_ = topology.backbone_changes.add([this](member::Member* backbone) {
    on_backbone_.clear();
    doubted_.clear();
    // It has ignored the broadcasts of its cell, although its backbone may have been a part.
    if (backbone == nullptr) return fetch_.at(refresh_at_ = {});
    backbone_rows_ = backbone->mirror().changes().add(
        [this](const auto& change) { on_backbone_member(change.event); });
  });
  bridges_ = topology.bridge_changes.add([this] {
    if (!follows_first_bridge()) fetch_.after(announcement_time);
  });
  fetch_.after({});
}

std::string Roster::loading() const {
  return loaded_ ? ""
                 : "loading the list of directories, which needs a bridge that reaches the "
                   "backbone port of its peers";
}

std::optional<Endpoint> Roster::address_of(std::string_view name) const {
  const auto found = rows_.find(name);
  if (found == rows_.end()) return std::nullopt;
  const auto contact = contact_of(*read_message<FeedRow>(as_bytes(found->second)));
  if (!contact || contact->cell == topology_.options().cell) return std::nullopt;
  return contact->gossip;
}

std::vector<std::string> Roster::reaped_rows() const {
  std::vector<std::string> rows;
  for (const auto& [name, encoded] : on_backbone_) {
    if (topology_.backbone()->mirror().row_of(name)) continue;
    member::MemberView row = *read_message<FeedRow>(as_bytes(encoded));
    row.status = MemberStatus::failed;
    rows.push_back(encode_row(row));
  }
  return rows;
}

// A sequencer follows the backbone, which reports each later change of a row that is not inherited.
bool Roster::overrules(const events::Member& event) const {
  const bool gone = event.status == MemberStatus::left || event.change == MemberEventKind::reap;
  if (!gone && event.status == MemberStatus::alive) return false;
  if (!topology_.options().sequencer) return address_of(event.name).has_value();
  member::Member* const backbone = topology_.backbone();
  const auto row = backbone != nullptr ? backbone->mirror().find(event.name) : std::nullopt;
  return row && row->status != MemberStatus::left && !is_inherited(row->versions) &&
         find_tag(row->tags, order::sequencer_tag) &&
         (gone || find_tag(row->tags, cell_tag) != topology_.options().cell);
}

std::optional<Endpoint> Roster::former_sequencer(std::string_view name) const {
  const auto former =
      topology_.connected() ? topology_.backbone()->mirror().find(name) : std::nullopt;
  if (!former || former->status != MemberStatus::failed ||
      !find_tag(former->tags, order::sequencer_tag) ||
      find_tag(former->tags, cell_tag) != topology_.options().cell)
    return std::nullopt;
  const auto row = topology_.cell().mirror().find(name);
  if (!row || row->status != MemberStatus::alive || find_tag(row->tags, order::sequencer_tag))
    return std::nullopt;
  return row->endpoint;
}

// A sequencer that starts also lacks its tag for a while, but it acks.
void Roster::release_topics(const std::string& name) {
  const std::optional<Endpoint> gossip = former_sequencer(name);
  if (!gossip) return;
  const auto done = [this, name](const std::vector<Endpoint>& present) {
    releasing_.erase(name);
    if (!present.empty() || !former_sequencer(name)) return;
    reap_inherited(topology_.backbone()->mirror(), name);
    topology_.backbone()->commands().send(commands::ForceLeave{.name = name}, {});
  };
  releasing_.try_emplace(
      name, roll_calls_,
      RollCall::Options{.cell = RollCall::sequencer(name), .agents = {*gossip}, .done = done});
}

void Roster::notify_sequencer(const events::Member& event) {
  if (!topology_.options().sequencer || is_inherited(event.versions) ||
      event.name == topology_.cell().name())
    return;
  for (member::Service* service : topology_.cell().services()) service->on_remote_member(event);
}

void Roster::on_backbone_member(const events::Member& event) {
  const std::string name(event.name);
  if (event.change == MemberEventKind::failed) publish_.after({});  // it may be the first bridge
  const auto row = topology_.backbone()->mirror().find(name);
  const bool failed = row && row->status == MemberStatus::failed;
  const bool sequencer = row && find_tag(row->tags, order::sequencer_tag);
  const auto doubted =
      failed && (sequencer || find_tag(row->tags, directory_tag)) ? contact_of(*row) : std::nullopt;
  if (!doubted || !sequencer) notify_sequencer(event);
  if (!row && doubted_.contains(name)) return;
  doubted_.erase(name);
  if (on_backbone_.erase(name) > 0) publish_.after({});
  if (!row || row->status == MemberStatus::left) return;
  const bool was_serving = sequencer && event.change == MemberEventKind::failed;
  if (doubted) {
    call_roll(*doubted, sequencer ? std::optional(event.number) : std::nullopt,
              was_serving ? sequencer_call_interval : RollCall::fast_interval);
  }
  list(*row, doubted && (!sequencer || was_serving));
  if (doubted && sequencer) release_topics(name);
}

// Each roll call takes all its rounds, which paces the next one.
void Roster::call_roll(const Contact& member, std::optional<std::uint32_t> sequencer,
                       Duration interval) {
  const auto done = [=, this](const std::vector<Endpoint>& present) {
    doubted_.erase(member.name);
    if (!present.empty()) call_roll(member, sequencer, RollCall::fast_interval);
    const auto row = topology_.backbone()->mirror().find(member.name);
    if (!row && !present.empty()) return;
    on_backbone_.erase(member.name);
    publish_.after({});
    if (!row) return;
    list(*row, !present.empty());
    if (!sequencer || !present.empty()) return;
    std::string meta;
    events::Member failure = event_of(*row, MemberEventKind::failed, meta);
    failure.number = *sequencer;
    notify_sequencer(failure);
  };
  // The address may now belong to an ordinary member, or to another sequencer.
  const std::string cell = sequencer ? RollCall::sequencer(member.name) : member.cell;
  doubted_.try_emplace(member.name, roll_calls_,
                       RollCall::Options{.cell = cell,
                                         .agents = {member.gossip},
                                         .enough = 2,
                                         .interval = interval,
                                         .done = done});
}

void Roster::list(member::MemberView row, bool responds) {
  const bool directory = find_tag(row.tags, directory_tag) && contact_of(row) &&
                         (row.status == MemberStatus::alive || responds);
  const bool sequencer = find_tag(row.tags, order::sequencer_tag).has_value();
  if (!directory && !sequencer) return;
  if (sequencer && responds) row.status = MemberStatus::alive;
  if (encode_fields(on_backbone_).size() > roster_bytes_max)
    return channels_.context().log.refused("limit:roster").warn("fleet: The roster is full");
  member::Tags tags = member::decode_tags(row.tags);
  tags.erase(summary_tag);  // its changes must not reach every agent
  if (!directory) tags.erase(directory_tag);
  if (directory && responds) tags[directory_tag] = without_backbone;
  const std::string encoded = member::encode_tags(tags);
  row.tags = encoded;
  on_backbone_[std::string(row.name)] = encode_row(row);
  publish_.after({});
}

void Roster::publish() {
  announced_ &= topology_.connected();
  if (!topology_.connected()) return;
  loaded_ = true;
  const bool changed = rows_ != on_backbone_;
  if (changed) apply(on_backbone_);
  // A later member of the cell fetches the roster. A restarted bridge is alone only in its own
  // view.
  const bool was_announced = std::exchange(
      announced_, topology_.is_first_bridge() && topology_.cell().mirror().living() > 1);
  if (!announced_ || (was_announced && !changed)) return;
  const std::array stamp{static_cast<std::byte>(StampKind::roster)};
  const std::string payload = encode_fields(rows_);
  topology_.cell().commands().send(
      commands::UserEvent{.payload = as_bytes(payload), .stamp = stamp, .auxiliary = true}, {});
}

// Only that bridge is sure to broadcast each later change of its roster.
bool Roster::follows_first_bridge() const {
  const auto& bridges = topology_.ranked_bridges();
  return !bridges.empty() && source_ == bridges.begin()->second;
}

void Roster::fetch() {
  if (topology_.connected()) return fetch_.after(refresh_interval);
  if (topology_.cell().mirror().living() <= 1) return fetch_.after(Call::attempt_interval);
  if (follows_first_bridge() && channels_.context().host.now() < refresh_at_)
    return fetch_.at(refresh_at_);
  const auto end = [this](std::string_view error) {
    source_ = error.empty() ? call_->server() : std::nullopt;
    refresh_at_ = channels_.context().host.now() + refresh_interval;
    fetch_.after(std::chrono::seconds(1));
    call_ = nullptr;
  };
  std::vector<Endpoint> bridges;
  for (const auto& [hash, gossip] : topology_.ranked_bridges()) bridges.push_back(gossip);
  call_ = std::make_unique<Call>(
      channels_, Call::Options{.kind = ChannelKind::roster,
                               .servers = std::move(bridges),
                               .accept_timeout = 4 * Call::attempt_interval,
                               .on_response = [this](Bytes response) { receive(response); },
                               .on_end = end});
}

bool Roster::take(const events::User& event) {
  if (stamp_kind(event.stamp) != StampKind::roster) return false;
  // A pending response could be older than the broadcast.
  const bool was_fetching = std::exchange(call_, nullptr) != nullptr;
  const bool differs = as_text(event.payload) != encode_fields(rows_);
  announced_ &= !differs;
  // Only the broadcasts of one sender are ordered, and a restart replays old ones.
  const auto& bridges = topology_.ranked_bridges();
  const bool is_ordered = !bridges.empty() && to_number(bridges.begin()->first) == event.sender;
  if (is_ordered && loaded_) receive(event.payload);
  if (is_ordered) source_ = bridges.begin()->second;
  if (was_fetching || !loaded_ || (differs && !is_ordered)) fetch_.at(refresh_at_ = {});
  return true;
}

void Roster::receive(Bytes encoded) {
  if (topology_.connected() || encoded.size() > Call::message_bytes_max) return;
  if (auto rows = read_message<Rows>(encoded)) apply(std::move(*rows));
}

void Roster::apply(Rows rows) {
  loaded_ = true;
  std::erase_if(rows, [](const auto& entry) {
    const auto row = read_message<FeedRow>(as_bytes(entry.second));
    return !row || row->name != entry.first;
  });
  Rows before = std::exchange(rows_, std::move(rows));
  for (const auto& [name, row] : rows_) {
    const auto earlier = before.extract(name);
    if (!earlier || earlier.mapped() != row) report(row, MemberEventKind::update);
  }
  for (const auto& [name, row] : before) report(row, MemberEventKind::reap);
  sort_directories();
  // The contacts may precede a merge of the backbone. Without other cells, the agent seeks no vote.
  const auto is_remote = [this](const auto& entry) { return address_of(entry.first).has_value(); };
  if (!topology_.knows_other_cells() && topology_.backbone() == nullptr &&
      !topology_.ranked_bridges().empty() && std::ranges::any_of(rows_, is_remote))
    topology_.request_contacts(topology_.bridges().front());
}

void Roster::report(const std::string& encoded_row, MemberEventKind change) {
  member::MemberView row = *read_message<FeedRow>(as_bytes(encoded_row));
  const FleetOptions& options = topology_.options();
  if (options.sequencer) return;
  if (find_tag(row.tags, cell_tag) == options.cell) {
    // The cell's row is newer. The member may have moved here, so that this agent has overruled it.
    const auto own = topology_.cell().mirror().find(row.name);
    change = own ? MemberEventKind::update : MemberEventKind::reap;
    row = own.value_or(row);
  }
  if (change == MemberEventKind::reap) row.status = MemberStatus::left;
  std::string meta;
  const events::Member event = event_of(row, change, meta);
  for (member::Service* service : topology_.cell().services()) service->on_remote_member(event);
}

void Roster::sort_directories() {
  const FleetOptions& options = topology_.options();
  std::map<std::pair<bool, std::uint64_t>, Endpoint> live, failed;
  for (const auto& [name, encoded] : rows_) {
    const member::MemberView row = *read_message<FeedRow>(as_bytes(encoded));
    const auto contact = contact_of(row);
    if (!contact || !find_tag(row.tags, directory_tag)) continue;
    (find_tag(row.tags, directory_tag) == without_backbone ? failed : live)[{
        find_tag(row.tags, zone_tag) != options.zone, hash_bytes(as_bytes(name), options.seed)}] =
        contact->gossip;
  }
  directories_.clear();
  for (const auto& [rank, gossip] : live.empty() ? failed : live) directories_.push_back(gossip);
  has_had_directory_ |= !directories_.empty();
}

}  // namespace starling::fleet
