#include "fleet/topology.h"

#include <algorithm>
#include <array>

#include "core/swim/tree_position.h"

namespace starling::fleet {

namespace {

constexpr Duration topology_tick = std::chrono::seconds(1);
constexpr Duration contacts_refresh_interval = std::chrono::seconds(30);
// The first request is only the kind.
constexpr std::array repeated_contacts_request{
    static_cast<std::byte>(DirectMessageKind::contacts_request), std::byte{1}};
// The whole backbone examines about this many random rows per tick, whatever its size.
constexpr std::uint32_t repairs_per_tick = 16;
constexpr std::size_t directory_contacts_max = 3, random_contacts_max = 6;

bool lists_alive(member::Member& cluster, std::string_view name) {
  const auto row = cluster.mirror().find(name);
  return row && row->status == MemberStatus::alive;
}

}  // namespace

Topology::Topology(member::Member& cell, BackboneHost& host, FleetOptions options)
    : cell_(cell),
      host_(host),
      options_(std::move(options)),
      started_(now()),
      rng_(options_.seed),
      tick_(cell.context(), [this] { tick(); }),
      update_role_(cell.context(), [this] { update_role(); }),
      cell_rows_(cell.mirror().changes().add(
          [this](const auto& change) { on_cell_member(change.event.name); })) {
  // An empty response gives an unproven requester the cookie for one repeated request.
  cell_.direct().read({DirectMessageKind::contacts_request}, [this](const ReplyTo& from,
                                                                    Bytes request) {
    const std::vector<Contact> contacts = from.proven ? current_contacts() : std::vector<Contact>();
    if (contacts.empty() && request.size() > 1) return;
    cell_.direct().reply(from, as_bytes(encode_contacts(contacts)));
  });
  cell_.direct().read({DirectMessageKind::contacts}, [this](const ReplyTo& from, Bytes message) {
    auto contacts = decode_contacts(message);
    if (!contacts || !from.proven) return;
    if (contacts->empty()) return cell_.direct().reply(from, repeated_contacts_request);
    on_contacts(std::move(*contacts));
  });
  tick_.after(std::chrono::milliseconds(rng_.below(1000)));
}

Topology::~Topology() {
  cell_.direct().read({DirectMessageKind::contacts_request, DirectMessageKind::contacts}, {});
  if (backbone_ != nullptr) stop_backbone();
}

void Topology::add_seed(const Endpoint& seed) {
  seeds_.push_back(seed);
  next_request_ = now();
}

std::optional<unsigned> Topology::bridge_rank() const {
  const auto own = bridges_.find(hash_name(cell_.name()));
  if (own == bridges_.end()) return std::nullopt;
  return static_cast<unsigned>(std::distance(bridges_.begin(), own));
}

void Topology::on_cell_member(std::string_view name) {
  const auto outranked = [this](NameHash hash) {
    return bridges_.size() == bridges_per_cell && hash > bridges_.rbegin()->first;
  };
  if (outranked(hash_name(name))) return;
  bridges_.clear();
  member::MembersMirror::Walk walk;
  cell_.mirror().visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    const NameHash hash = hash_name(row.name);
    if (row.status != MemberStatus::alive || outranked(hash) ||
        find_tag(row.tags, cell_tag) != options_.cell)
      return;
    bridges_[hash] = row.endpoint;
    if (bridges_.size() > bridges_per_cell) bridges_.erase(std::prev(bridges_.end()));
  });
  update_role_.after({});
}

void Topology::on_backbone_member(std::string_view name) {
  if (const auto known = directories_.find(name); known != directories_.end())
    directories_.erase(known);
  const auto row = backbone_->mirror().find(name);
  if (!row || row->status != MemberStatus::alive) return;
  if (const auto contact = contact_of(*row); contact && contact->directory)
    directories_[contact->name] = {find_tag(row->tags, zone_tag) == options_.zone, *contact};
}

std::vector<Contact> Topology::directories() {
  std::vector<Contact> found;
  if (backbone_ == nullptr) {
    // The first contact is repeated in its place among the directories.
    for (std::size_t i = 1; i < contacts_.size(); ++i) {
      if (contacts_[i].directory) found.push_back(contacts_[i]);
    }
  }
  for (const bool own_zone : {true, false}) {
    const std::size_t first = found.size();
    for (const auto& [name, entry] : directories_) {
      if (entry.first != own_zone) continue;
      found.push_back(entry.second);
      // A random order spreads the subscribers.
      std::swap(found.back(),
                found[first + rng_.below(static_cast<std::uint32_t>(found.size() - first))]);
    }
  }
  found.resize(std::min(found.size(), directory_contacts_max));
  return found;
}

void Topology::tick() {
  tick_.after(topology_tick);
  update_role();
  if (backbone_ != nullptr) repair_backbone();
  if (now() < next_request_) return;
  if (backbone_ != nullptr && !seeds_.empty()) {
    request_contacts(seeds_[rng_.next() % seeds_.size()]);
  } else if (!bridges_.empty()) {
    request_contacts(
        std::next(bridges_.begin(), rng_.below(static_cast<std::uint32_t>(bridges_.size())))
            ->second);
  }
}

void Topology::update_role() {
  if (now() < started_ + start_delay) return;
  if (left_) stop_backbone();
  if (options_.directory || bridge_rank()) {
    needed_at_ = now();
    if (backbone_ == nullptr) start_backbone();
  } else if (backbone_ != nullptr && !leaving_ && now() >= needed_at_ + handover_time) {
    leaving_ = true;
    backbone_->leave([this](const events::Done&) { left_ = true; });
  }
}

void Topology::start_backbone() {
  member::Tags tags = contact_tags(options_.advertise, options_.directory);
  tags[cell_tag] = options_.cell;
  tags[std::string(zone_tag)] = options_.zone;
  backbone_ = &host_.start_backbone(std::move(tags));
  backbone_rows_ = backbone_->mirror().changes().add(
      [this](const auto& change) { on_backbone_member(change.event.name); });
  backbone_changes.notify(backbone_);
  next_request_ = now();
  repair_backbone();
}

void Topology::stop_backbone() {
  contacts_ = current_contacts();
  backbone_changes.notify(nullptr);
  backbone_rows_ = {};
  backbone_ = nullptr;
  directories_.clear();
  synchronized_ = joining_ = leaving_ = left_ = false;
  host_.stop_backbone();
}

// A response leads to a join if its sender is missing from the backbone; see on_contacts().
void Topology::repair_backbone() {
  const auto living = static_cast<std::uint32_t>(backbone_->mirror().living());
  if (living <= 2 * bridges_per_cell) {  // the backbone may consist of this cell alone
    for (const Contact& contact : contacts_) {
      if (!lists_alive(*backbone_, contact.name)) request_contacts(contact.gossip);
    }
  }
  if (living <= 1) {
    for (const auto& [hash, bridge] : bridges_) request_contacts(bridge);
  }
  if (rng_.below(living + 1) > repairs_per_tick) return;
  const auto row = random_backbone_row();
  if (!row || row->status != MemberStatus::failed) return;
  if (const auto contact = contact_of(*row)) request_contacts(contact->gossip);
}

void Topology::request_contacts(const Endpoint& to) {
  if (to == options_.advertise) return;
  cell_.direct().reply({.at = to}, Bytes(repeated_contacts_request).first(1));
}

void Topology::on_contacts(std::vector<Contact> contacts) {
  const Contact first = contacts.front();
  // A bridge keeps its earlier contacts: the sender may be a new bridge that has none.
  if (backbone_ == nullptr) contacts_ = std::move(contacts);
  // A bridge that entered the backbone through a new bridge of its cell may lack most of the table.
  const bool outside = !bridges_.contains(hash_name(first.name)) && first.name != cell_.name();
  if (backbone_ == nullptr ||
      (lists_alive(*backbone_, first.name) && (synchronized_ || !outside))) {
    const bool lacks_directory = !options_.subscriptions.empty() && directories().empty();
    // A new agent refreshes its contacts more often, because the fleet may still be forming.
    const Duration interval = std::min((now() - started_) / 2, contacts_refresh_interval);
    next_request_ = now() + (lacks_directory ? topology_tick : interval);
    return;
  }
  if (joining_ || leaving_ || first.name == cell_.name()) return;
  joining_ = true;
  backbone_->commands().send(
      commands::Join{.at = first.backbone, .announce = true, .ignore_old = true},
      [this, first, outside](const events::Done& done) {
        joining_ = false;
        synchronized_ |= outside && done.result == CommandResult::ok;
        if (done.result == CommandResult::ok) return backbone_joins.notify(first);
        cell_.context()
            .log.refused("backbone join")
            .warn("fleet: Failed to join the backbone, will retry: peer={}", first.name);
      });
}

std::optional<member::MemberView> Topology::random_backbone_row() {
  std::optional<member::MemberView> found;
  member::MembersMirror::Walk walk(rng_.below(std::max(1u, backbone_->mirror().rows())));
  backbone_->mirror().visit_more(walk, 1, [&](const member::MemberView& row) { found = row; });
  return found;
}

std::vector<Contact> Topology::current_contacts() {
  if (backbone_ == nullptr) return contacts_;
  std::vector<Contact> contacts;
  const auto add = [&](const std::optional<member::MemberView>& row) {
    if (!row || row->status != MemberStatus::alive) return;
    const auto contact = contact_of(*row);
    if (contact && std::ranges::count(contacts, *contact) == 0) contacts.push_back(*contact);
  };
  add(backbone_->mirror().find(cell_.name()));
  for (const Contact& directory : directories()) contacts.push_back(directory);
  for (std::size_t i = 0; i < random_contacts_max; ++i) add(random_backbone_row());
  return contacts;
}

}  // namespace starling::fleet
