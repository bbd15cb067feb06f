// Gate: applies a Member's policy to commands, and counts and logs denials. Control thread only.
#pragma once

#include <functional>
#include "node/member/commands/logger.h"
#include "node/member/policy/verifier.h"

namespace starling::member {

class Gate {
 public:
  // `now_us` returns the cluster time.
  Gate(Host& host, std::function<std::uint64_t()> now_us)
      : host_(host), now_us_(std::move(now_us)) {}
  // Until the first call, the gate admits all commands unchanged.
  void set_policy(Policy policy);
  bool enabled() const { return verifier_ != nullptr; }

  // Admits a received command, at most once if signed. Returns its original payload, or the error.
  std::expected<std::string_view, std::string> admit(const CommandParts& command);
  // Returns the error for a command that a local client submits, or "".
  std::string check(const CommandParts& command);
  // The signer of the last command that admit() accepted; empty if it was unsigned.
  std::string_view signer() const { return signer_; }
  std::uint64_t denied() const { return denied_; }
  // Returns true if the last denial depended on this member's clock or history.
  bool denied_only_here() const;

  // See Verifier::resume(). The policy may be set later.
  void resume(CommandHistory earlier) {
    earlier_ = std::make_unique<CommandHistory>(std::move(earlier));
  }

  // For services with their own rules on times and replays. verifier() requires enabled().
  Verifier& verifier();
  // Counts and logs a denial, and returns its error.
  std::string deny(const CommandParts& command, Denial denial);
  // Returns the signer's name, or "" for nullptr. The view stays valid across set_policy().
  std::string_view name_of(const Policy::Signer* signer);

 private:
  Host& host_;
  const std::function<std::uint64_t()> now_us_;
  std::unique_ptr<Verifier> verifier_;
  std::set<std::string> names_;  // only names from the local policies
  std::string_view signer_;
  std::uint64_t denied_ = 0;
  Denial last_denial_{};
  Instant started_{};  // not a wall time, because that clock may still be wrong
  std::unique_ptr<CommandHistory> earlier_;  // until the verifier takes it
};

}  // namespace starling::member
