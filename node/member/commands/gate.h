// Gate: applies a Member's policy to commands, and counts and logs denials. Control thread only.
#pragma once

#include "node/member/commands/logger.h"
#include "node/member/policy/verifier.h"

namespace starling::member {

class Gate {
 public:
  explicit Gate(Host& host) : host_(host) {}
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

  // For services with their own rules on times and replays. verifier() requires enabled().
  Verifier& verifier() { return *verifier_; }
  // Counts and logs a denial, and returns its error.
  std::string deny(const CommandParts& command, Denial denial);
  // Returns the signer's name, or "" for nullptr. The view stays valid across set_policy().
  std::string_view name_of(const Policy::Signer* signer);

 private:
  Host& host_;
  std::unique_ptr<Verifier> verifier_;
  std::set<std::string> names_;  // only names from the local policies
  std::string_view signer_;
  std::uint64_t denied_ = 0;
};

}  // namespace starling::member
