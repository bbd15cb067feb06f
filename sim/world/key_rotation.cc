#include "sim/world/key_rotation.h"

#include "sim/world/world.h"

namespace starling::sim {

namespace {
constexpr Duration between_steps = std::chrono::seconds(2);
constexpr Duration step_retry_delay = std::chrono::milliseconds(100);
}  // namespace

KeyRotation::KeyRotation(World& world, std::size_t nodes, Random random, bool encrypted)
    : world_(world), random_(random), pending_(nodes) {
  if (encrypted) CHECK(keyring_.add(random_key()).has_value());
}

AesKey KeyRotation::random_key() {
  std::array<std::byte, 16> octets;
  for (std::byte& octet : octets) octet = static_cast<std::byte>(random_.next() & 0xff);
  return *AesKey::from(octets);
}

void KeyRotation::rotate() {
  if (keyring_.empty() || rotating_) return;
  rotating_ = true;
  const AesKey old = keyring_.primary(), fresh = random_key();
  CHECK(keyring_.add(fresh).has_value());
  world_.on_keys();
  send_to_all(Change::install, fresh);
  world_.at_instant(world_.now() + between_steps, [this, fresh] {
    CHECK(keyring_.use(fresh).has_value());
    send_to_all(Change::use, fresh);
  });
  world_.at_instant(world_.now() + 2 * between_steps, [this, old] {
    CHECK(keyring_.remove(old).has_value());
    send_to_all(Change::remove, old);
    world_.report().add(Count::key_rotations);
    rotating_ = false;
  });
}

void KeyRotation::send_to_all(Change change, const AesKey& key) {
  ++changes_;
  for (const NodeId node : world_.all_nodes()) {
    if (!world_.running(node)) continue;
    std::deque<Step>& steps = pending_[index_of(node)].steps;
    steps.push_back({change, key});
    if (steps.size() == 1) send_step(node);
  }
}

void KeyRotation::send_step(NodeId node) {
  PendingSteps& pending = pending_[index_of(node)];
  if (pending.steps.empty() || !world_.running(node)) return;
  const Step& step = pending.steps.front();
  if (world_.command(node, commands::ChangeKeys{step.change, step.key.bytes()})) {
    pending.request_id = world_.last_request_id();
    return;
  }
  world_.at_instant(world_.now() + step_retry_delay,
                    [this, node, generation = world_.generation(node)] {
                      if (world_.generation(node) == generation) send_step(node);
                    });
}

void KeyRotation::on_done(NodeId node, std::uint64_t request_id, CommandResult result) {
  PendingSteps& pending = pending_[index_of(node)];
  if (pending.steps.empty() || pending.request_id != request_id) return;
  if (result == CommandResult::ok) {
    pending.steps.pop_front();
    return send_step(node);
  }
  world_.at_instant(world_.now() + step_retry_delay,
                    [this, node, generation = world_.generation(node)] {
                      if (world_.generation(node) == generation) send_step(node);
                    });
}

}  // namespace starling::sim
