#include "node/fleet/table_check.h"

#include "core/swim/tree_position.h"
#include "node/member/mirror/tag_text.h"
#include "node/order/host.h"

namespace starling::fleet {

namespace {

// Longer than a roll call.
constexpr Duration inherited_review_interval = std::chrono::seconds(10);
// The failed rows of a full backbone.
constexpr std::size_t inherited_bytes_max = 64u << 20;
// They fit one message beside the contacts. Further cells are checked only by the number of
// members.
constexpr std::size_t required_max = 14'000;

// On an inherited row: encode_fields() of its end in microseconds of the cluster time.
constexpr const char* expiry_tag = "until";

std::string_view cell_in(const member::MemberView& row) {
  return find_tag(row.tags, cell_tag).value_or("");
}

bool is_in_roster(const member::MemberView& row) {
  return find_tag(row.tags, directory_tag) || find_tag(row.tags, order::sequencer_tag);
}

bool has_begun_leave(const member::MemberView& row) {
  return row.status == MemberStatus::leaving || row.status == MemberStatus::left;
}

std::set<std::string, std::less<>> cells_with_bridges(const member::MembersMirror& table,
                                                      std::string_view except = {}) {
  std::set<std::string, std::less<>> cells;
  table.any_of({.statuses = {MemberStatus::alive}}, [&](const member::MemberView& row) {
    if (row.name != except) cells.emplace(cell_in(row));
    return false;
  });
  return cells;
}

// Returns BackboneState::required for the members with these statuses, in ascending order.
std::vector<std::uint32_t> required_of(const member::MembersMirror& table,
                                       std::initializer_list<MemberStatus> statuses,
                                       std::string_view except = {}) {
  std::vector<std::uint32_t> hashes;
  const auto add = [&](std::string_view name) {
    hashes.push_back(static_cast<std::uint32_t>(to_number(hash_name(name))));
  };
  table.any_of({.statuses = statuses}, [&](const member::MemberView& row) {
    if (row.name == except) return false;
    add(cell_in(row));
    if (is_in_roster(row)) add(row.name);
    return false;
  });
  std::ranges::sort(hashes);
  hashes.erase(std::ranges::unique(hashes).begin(), hashes.end());
  return hashes;
}

}  // namespace

bool reap_inherited(member::MembersMirror& table, std::string_view name) {
  const auto row = table.find(name);
  if (!row || !is_inherited(row->versions)) return false;
  table.apply({.change = MemberEventKind::reap, .versions = row->versions, .name = name});
  return true;
}

TableCheck::TableCheck(Topology& topology, Channels& channels, RollCalls& roll_calls,
                       const Roster& roster)
    : topology_(topology),
      channels_(channels),
      roll_calls_(roll_calls),
      roster_(roster),
      server_(channels,
              {.kind = ChannelKind::backbone_state,
               .available = [this] { return topology_.has_backbone_table(); },
               .handler = [this](Bytes request, const auto& reply) { serve(request, *reply); }}),
      review_(channels.context(), [this] { review(); }),
      roles_(topology.role_changes.add([this] {
        if (topology_.is_joining() && !confirm()) call();
      })),
      backbone_(topology.backbone_changes.add([this](member::Member*) {
        call_ = nullptr;
        state_.reset();
        inherited_.clear();
      })) {}

std::optional<Contact> TableCheck::own_contact() {
  return table().find(topology_.cell().name()).and_then(contact_of);
}

void TableCheck::serve(Bytes request, Reply& reply) {
  const auto caller = read_message<Contact>(request);
  const auto own = own_contact();
  if (!caller || !own) return reply.finish("invalid request");
  BackboneState state{*own, static_cast<std::uint32_t>(table().living())};
  if (const auto row = table().find(caller->name); row && member::is_live_status(row->status)) {
    --state.others;
    const auto holder = contact_of(*row);
    if (holder && holder->cell != caller->cell && holder->gossip != caller->gossip)
      state.rivals = {*holder};
  }
  state.required = required_of(table(), {MemberStatus::alive}, caller->name);
  state.required.resize(std::min(state.required.size(), required_max));
  reply.send(encode_fields(state));
  if (const auto row = table().find(caller->name); row && has_begun_leave(*row))
    reply.send(encode_row(*row));
  std::set<std::string, std::less<>> served;
  table().any_of({.statuses = {MemberStatus::failed}}, [&](const member::MemberView& row) {
    if (served.empty()) served = cells_with_bridges(table(), caller->name);
    if (!served.contains(cell_in(row)) || is_in_roster(row)) reply.send(encode_row(row));
    return false;
  });
  for (const std::string& row : roster_.reaped_rows()) reply.send(row);
  reply.finish();
}

void TableCheck::call() {
  const auto own = own_contact();
  if (!own || (call_ && call_->server())) return;
  state_.reset();
  responses_.clear();
  call_ = std::make_unique<Call>(
      channels_,
      Call::Options{
          .kind = ChannelKind::backbone_state,
          .servers = topology_.known_agents(),
          .request = encode_fields(*own),
          .response_timeout = std::chrono::seconds(2),
          .response_bytes_max = inherited_bytes_max,
          .on_response = [this](Bytes response) { responses_.emplace_back(as_text(response)); },
          .on_end = [this](std::string_view error) { on_end(error); }});
}

void TableCheck::on_end(std::string_view error) {
  call_ = nullptr;
  if (!error.empty() || responses_.empty()) return;
  if (!topology_.is_joining()) return call_rolls();
  const auto state = read_message<BackboneState>(as_bytes(responses_.front()));
  if (!state) return;
  topology_.defer_founding(state->sender);
  if (!state->rivals.empty()) return report_rival(state->rivals.front());
  state_ = *state;
  if (!confirm() && topology_.backbone()->join_monitor().state() != member::JoinState::loading)
    topology_.join_backbone(state->sender);
}

bool TableCheck::confirm() {
  if (!state_ || table().living() <= state_->others || !table().row_of(state_->sender.name))
    return false;
  // The count alone can match if the peer has failed members that this one still lists as alive.
  using enum MemberStatus;
  if (!std::ranges::includes(required_of(table(), {alive, leaving, left, failed}),
                             state_->required))
    return false;
  state_.reset();
  const std::vector<std::string> responses = std::exchange(responses_, {});
  for (const std::string& response : std::span(responses).subspan(1)) {
    const auto row = read_message<FeedRow>(as_bytes(response));
    if (!row) continue;
    inherit(*row);
    // Only a join intent ends the leave of an earlier run at a peer that has missed its end.
    if (has_begun_leave(*row)) topology_.backbone()->commands().send(commands::Announce{}, {});
  }
  review_.after(inherited_review_interval);
  topology_.confirm_table();
  return true;
}

// The backbone rejects this member, so a directory may never see both.
void TableCheck::report_rival(const Contact& rival) {
  const FleetOptions& own = topology_.options();
  const auto notify = [this](const Endpoint& to, const NameConflict& conflict) {
    conflicts_.emplace_back(channels_, Call::Options{.kind = ChannelKind::name_conflict,
                                                     .servers = {to},
                                                     .request = encode_fields(conflict),
                                                     .on_end = [](std::string_view) {}});
  };
  while (conflicts_.size() > 8) conflicts_.pop_front();  // those of the last seconds may be open
  notify(own.advertise, {rival.name, rival.cell, rival.gossip});
  notify(rival.gossip, {rival.name, own.cell, own.advertise});
}

// Members that inherit from each other must not keep a row forever.
std::uint64_t TableCheck::expiry_of(const member::MemberView& row) {
  const Duration timeout = topology_.backbone()->engine().options().serf.reconnect_timeout;
  const std::uint64_t latest = channels_.context().time().us +
                               static_cast<std::uint64_t>(timeout / std::chrono::microseconds(1));
  const auto inherited =
      read_message<std::uint64_t>(as_bytes(find_tag(row.tags, expiry_tag).value_or("")));
  return std::min(latest, inherited.value_or(latest));
}

void TableCheck::inherit(member::MemberView row) {
  if (row.status != MemberStatus::failed || !contact_of(row) || table().row_of(row.name)) return;
  member::Tags tags = member::decode_tags(row.tags);
  tags[expiry_tag] = encode_fields(expiry_of(row));
  const std::string encoded = member::encode_tags(tags);
  row.tags = encoded;
  row.versions.protocol_max = row.versions.abilities = 0;
  std::string meta;
  table().apply(event_of(row, MemberEventKind::failed, meta));
  inherited_.try_emplace(std::string(row.name));
}

void TableCheck::review() {
  std::erase_if(inherited_, [this](const auto& entry) {
    const auto row = table().find(entry.first);
    if (row && is_inherited(row->versions) && expiry_of(*row) > channels_.context().time().us)
      return false;
    reap_inherited(table(), entry.first);
    return true;
  });
  if (inherited_.empty()) return;
  review_.after(inherited_review_interval);
  call();
}

void TableCheck::call_rolls() {
  std::set<std::string_view> kept;
  for (const std::string& response : std::span(responses_).subspan(1)) {
    if (const auto row = read_message<FeedRow>(as_bytes(response))) kept.insert(row->name);
  }
  const auto served = cells_with_bridges(table(), topology_.cell().name());
  for (auto& [name, roll_call] : inherited_) {
    roll_call = nullptr;
    if (kept.contains(name)) continue;
    RollCall::Options options{.interval = RollCall::slow_interval,
                              .done = [this, name](const std::vector<Endpoint>& present) {
                                if (!present.empty()) return;
                                inherited_.erase(name);
                                reap_inherited(table(), name);
                              }};
    const member::MemberView row = table().find(name).value_or(member::MemberView{});
    if (const auto contact = contact_of(row); contact && is_inherited(row.versions)) {
      options.cell = contact->cell;
      const bool absent = !served.contains(contact->cell);
      if (absent) options.agents = summary_of(row).successors;
      if (absent || find_tag(row.tags, directory_tag)) options.agents.push_back(contact->gossip);
      std::erase(options.agents, topology_.options().advertise);
    }
    roll_call = std::make_unique<RollCall>(roll_calls_, std::move(options));
  }
}

}  // namespace starling::fleet
