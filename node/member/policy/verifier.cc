#include "node/member/policy/verifier.h"

#include <utility>

namespace starling::member {
namespace {

Right required_right(CommandKind kind) {
  switch (kind) {
    case CommandKind::event:
      return Right::event;
    case CommandKind::query:
      return Right::query;
    case CommandKind::topic:
      return Right::topic;
    case CommandKind::kv_set:
    case CommandKind::kv_delete:
      return Right::kv;
    case CommandKind::sequencer:
      return Right::sequencer;
    case CommandKind::keys:
      break;
  }
  return Right::keys;
}

}  // namespace

Verifier::Result Verifier::authorize(const CommandParts& command) const {
  const Right right = required_right(command.kind);
  const std::optional<SignedPayload> header = decode_signed_payload(command.payload);
  if (!header) {
    if (policy_.without_signature.allow(right, command.name)) {
      return VerifiedCommand{.payload = command.payload};
    }
    return std::unexpected(Denial::signature_required);
  }
  CommandParts original = command;
  original.payload = header->payload;
  Denial denial = Denial::unknown_key;
  for (const Policy::Signer& signer : policy_.signers) {
    if (!as_text(signer.key.public_key()).starts_with(header->key_id)) continue;
    denial = Denial::invalid_signature;
    const PayloadText message = signed_message(policy_.domain, original, header->validity);
    if (!signer.key.verifies(as_bytes(message), as_bytes(header->signature))) continue;
    if (!signer.grants.allow(right, command.name)) return std::unexpected(Denial::not_allowed);
    return VerifiedCommand{&signer, header->payload, header->validity};
  }
  return std::unexpected(denial);
}

bool Verifier::still_allows(const CommandParts& command) const {
  const Right right = required_right(command.kind);
  const std::optional<SignedPayload> header = decode_signed_payload(command.payload);
  if (!header) return policy_.without_signature.allow(right, command.name);
  return std::ranges::any_of(policy_.signers, [&](const Policy::Signer& signer) {
    return as_text(signer.key.public_key()).starts_with(header->key_id) &&
           signer.grants.allow(right, command.name);
  });
}

std::optional<Denial> Verifier::check_times(std::uint64_t now_us, const CommandValidity& validity,
                                            std::uint64_t skew_us) {
  if (validity.expires_us <= validity.issued_us ||
      validity.expires_us - validity.issued_us > lifetime_us_max)
    return Denial::invalid_lifetime;
  if (validity.issued_us > now_us + skew_us) return Denial::issued_in_future;
  if (validity.expires_us <= now_us) return Denial::expired;
  return std::nullopt;
}

Verifier::Result Verifier::check(std::uint64_t now_us, const CommandParts& command) {
  const Result result = authorize(command);
  if (!result || result->signer == nullptr) return result;
  const auto [issued_us, expires_us, id] = result->validity;
  if (const auto denial = check_times(now_us, result->validity, skew_us_max))
    return std::unexpected(*denial);
  // A time from the future would deny all commands.
  if (earlier_.forgotten_us > now_us + skew_us_max)
    earlier_.ahead_us = next_ahead_us(earlier_.ahead_us, std::exchange(earlier_.forgotten_us, 0));
  if (issued_us < start_of(command.kind) || issued_us <= earlier_.forgotten_us ||
      (issued_us <= earlier_.ahead_us && earlier_.ahead_us <= now_us) ||
      earlier_.recent.contains({issued_us, id}))
    return std::unexpected(Denial::issued_before_start);
  SeenIds& seen = seen_[result->signer->key.public_key()];
  // Expired ids stay while there is space, so that a clock that is set back denies no new command.
  if (seen.ids.size() >= options_.ids_max && seen.ids.begin()->first <= now_us) {
    seen.erased_us = seen.ids.begin()->first;
    seen.ids.erase(seen.ids.begin());
  }
  if (expires_us <= seen.erased_us) return std::unexpected(Denial::expired);
  if (seen.ids.contains({expires_us, id})) return std::unexpected(Denial::replayed);
  if (seen.ids.size() >= options_.ids_max) return std::unexpected(Denial::too_many_ids);
  return result;
}

Verifier::Result Verifier::admit(std::uint64_t now_us, const CommandParts& command) {
  const Result result = check(now_us, command);
  if (result && result->signer != nullptr) {
    admitted_us_ = std::max(admitted_us_, result->validity.issued_us);
    if (earlier_.save) earlier_.save(result->validity);
    seen_[result->signer->key.public_key()].ids.emplace(result->validity.expires_us,
                                                        result->validity.id);
  }
  return result;
}

}  // namespace starling::member
