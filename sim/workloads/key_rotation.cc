#include "sim/workloads/key_rotation.h"

#include "node/member/base/go_text.h"
#include "sim/world/node_host.h"

namespace starling::sim {

using member::KeyChange;

void KeyRotation::rotate() {
  if (world_.keyring().empty() || rotating()) return;
  old_ = world_.keyring().primary();
  fresh_ = random_key(random_);
  begin(KeyChange::install);
}

void KeyRotation::begin(KeyChange step) {
  step_ = step;
  started_.clear();
  Keyring keyring = world_.keyring();
  CHECK(step == KeyChange::install ? keyring.add(fresh_).has_value()
        : step == KeyChange::use   ? keyring.use(fresh_).has_value()
                                   : keyring.remove(old_).has_value());
  world_.set_keyring(keyring);
  request_later();
}

void KeyRotation::request_later() {
  requester_.reset();
  world_.at_instant(world_.now() + std::chrono::seconds(1), [this] { request(); });
}

void KeyRotation::on_exit(NodeId node, Exit) {
  if (node == requester_) request_later();
}

void KeyRotation::request() {
  requester_ = world_.pick_responsive(random_);
  if (!requester_) return request_later();
  const AesKey& key = step_ == KeyChange::remove ? old_ : fresh_;
  world_.host(*requester_)
      ->node.request_keys(step_, member::base64_encode(as_text(key.bytes())),
                          [this, began = world_.now()](const auto&, const Error& error) {
                            on_result(began, error);
                          });
}

bool KeyRotation::has_step(NodeHost& host) const {
  const Keyring& keyring = host.member().keys().keyring();
  const std::string& saved = world_.disk(host.id()).content(node::StateFile::keyring);
  // A process that has started during the step has the keys from its configuration.
  const bool configured = saved.empty() && started_.contains(host.id());
  const node::SavedFile& file = host.node.keyring_file;
  if (file.writing() || (file.enabled() && !configured && saved != node::keyring_text(keyring)))
    return false;
  if (step_ == KeyChange::remove) return !keyring.contains(old_);
  return step_ == KeyChange::use ? keyring.primary() == fresh_ : keyring.contains(fresh_);
}

void KeyRotation::on_result(Instant began, const Error& error) {
  std::string failure = error.text;
  for (const NodeId node : world_.running_nodes()) {
    if (failure.empty() && !has_step(*world_.host(node)))
      failure = "it has succeeded without " + name_of(node);
  }
  if (!failure.empty()) {
    failure = std::string(to_text(*step_)) + ": " + failure;
    world_.trace().note(world_.now(), failure);
    if (on_failure) on_failure(*requester_, began, failure);
    return request_later();
  }
  for (const NodeId node : world_.all_nodes()) {
    if (!world_.running(node))
      world_.disk(node).execute(node::StateFile::keyring, node::FileOp::set_aside, "");
  }
  if (step_ != KeyChange::remove)
    return begin(step_ == KeyChange::install ? KeyChange::use : KeyChange::remove);
  step_.reset();
  requester_.reset();
  world_.report().add(Count::key_rotations);
}

}  // namespace starling::sim
