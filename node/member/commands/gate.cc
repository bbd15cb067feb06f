#include "node/member/commands/gate.h"

#include <algorithm>
#include "node/member/base/go_text.h"

namespace starling::member {

void Gate::set_policy(Policy policy) {
  if (verifier_) return verifier_->set_policy(std::move(policy));
  verifier_ = std::make_unique<Verifier>(std::move(policy), Verifier::Options{});
  started_ = host_.now();
  verifier();
}

Verifier& Gate::verifier() {
  const std::uint64_t now_us = now_us_();
  const auto uptime_us =
      static_cast<std::uint64_t>((host_.now() - started_) / std::chrono::microseconds(1));
  verifier_->correct_start(now_us, uptime_us);
  if (earlier_) verifier_->resume(std::move(*std::exchange(earlier_, nullptr)));
  return *verifier_;
}

bool Gate::denied_only_here() const {
  using enum Denial;
  return std::ranges::count(
             std::array{issued_in_future, issued_before_start, expired, too_many_ids},
             last_denial_) > 0;
}

std::expected<std::string_view, std::string> Gate::admit(const CommandParts& command) {
  if (!verifier_) return command.payload;
  const Verifier::Result result = verifier().admit(now_us_(), command);
  if (!result) return std::unexpected(deny(command, result.error()));
  signer_ = name_of(result->signer);
  return result->payload;
}

std::string_view Gate::name_of(const Policy::Signer* signer) {
  return signer == nullptr ? std::string_view() : *names_.insert(signer->name).first;
}

std::string Gate::check(const CommandParts& command) {
  if (!verifier_) return {};
  const Verifier::Result result = verifier().check(now_us_(), command);
  return result ? "" : deny(command, result.error());
}

std::string Gate::deny(const CommandParts& command, Denial denial) {
  constexpr std::array<std::string_view, 12> reasons{
      "a signature is required",
      "the key is not in the policy",
      "the signature is invalid; check the domain",
      "the signer lacks this right",
      "the lifetime is invalid",
      "issued in the future; check the clocks",
      "issued before this member started",
      "expired; check the clocks",
      "replayed",
      "the signer has too many unexpired commands",
      "issued before the oldest journal record; raise journal_retention",
      "this kind of delivery cannot be verified"};
  static_assert(reasons.size() == static_cast<std::size_t>(Denial::unsupported_delivery) + 1);
  constexpr std::array<std::string_view, 8> kinds{"",   "event", "query", "topic",
                                                  "kv", "kv",    "keys",  "sequencer"};
  ++denied_;
  last_denial_ = denial;
  std::string error =
      format_text("Command denied by policy: kind={} name={} reason={}",
                  kinds[static_cast<std::size_t>(command.kind)],
                  go_quote(command.name.substr(0, 128)), reasons[static_cast<std::size_t>(denial)]);
  Logger(&host_)
      .refused(denial == Denial::too_many_ids ? "limit:signed_command_ids" : "policy")
      .warn("agent: {}", error);
  return error;
}

}  // namespace starling::member
