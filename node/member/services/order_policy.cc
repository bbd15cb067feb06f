#include "node/member/services/order_policy.h"

#include <algorithm>

#include "node/member/base/go_text.h"
#include "node/order/directory.h"
#include "wire/tags.h"

namespace starling::member {
namespace {

// How far a client's clock may be ahead of the sequencer's. To detect replays, the journal must
// retain events for at least this long, so the value is lower than Verifier::skew_us_max.
constexpr std::uint64_t sequencer_skew_us_max = 5'000'000;

// Like a batch's token, a claim has no domain.
PayloadText claim_message(const SequencerClaim& claim) {
  return signed_message({}, {CommandKind::sequencer, claim.topics, claim.since, claim.member}, {});
}

std::optional<Denial> check_submission(std::uint64_t now_us, const order::Authorization& at,
                                       const CommandValidity& validity) {
  if (at.client_id.empty()) return Denial::unsupported_delivery;
  // The journal may have dropped the first copy, and its client id.
  if (at.dropped_us != 0 && validity.issued_us <= at.dropped_us + sequencer_skew_us_max)
    return Denial::older_than_journal;
  return Verifier::check_times(now_us, validity, sequencer_skew_us_max);
}

}  // namespace

std::string sequencer_proof(const Ed25519Key& key, const SequencerClaim& claim) {
  return base64_encode(as_text(key.sign(as_bytes(claim_message(claim)))));
}

order::SequencerTrust sequencer_trust(const Policy& policy, std::string_view topics) {
  order::TopicList prefixes = order::parse_topic_list(topics);
  if (prefixes.empty()) prefixes.emplace_back();  // only the pattern "*" matches it
  const auto covers = [&](const Grants& grants) {
    return std::ranges::all_of(prefixes, [&](const std::string& prefix) {
      return grants.allow(Right::sequencer, prefix);
    });
  };
  order::SequencerTrust trust{.hmac = covers(policy.without_signature)};
  for (const Policy::Signer& signer : policy.signers) {
    if (covers(signer.grants)) trust.keys.push_back(&signer.key);
  }
  return trust;
}

bool allows_sequencer_tags(const Policy& policy, std::string_view member, Bytes tags) {
  std::optional<std::string_view> topics;
  std::string_view since, proof;
  for_each_tag(tags, [&](const Tag& tag) {
    if (tag.key == order::sequencer_tag) topics = tag.value;
    if (tag.key == order::since_tag) since = tag.value;
    if (tag.key == sequencer_proof_tag) proof = tag.value;
  });
  if (!topics) return true;
  const order::SequencerTrust trust = sequencer_trust(policy, *topics);
  const PayloadText message = claim_message({member, *topics, since});
  const std::string signature = base64_decode(proof).value_or("");
  return trust.hmac || std::ranges::any_of(trust.keys, [&](const Ed25519Key* key) {
           return key->verifies(as_bytes(message), as_bytes(signature));
         });
}

std::string authorize_ordered(Gate& gate, std::uint64_t now_us, const order::Authorization& at,
                              order::Delivery& event, const std::optional<PayloadDigest>& digest) {
  using Stage = order::Authorization::Stage;
  Verifier& verifier = gate.verifier();
  const ShortText attributes =
      ordered_attributes(std::to_underlying(event.order), at.client_id, event.name);
  CommandParts command{CommandKind::topic, event.topic, attributes, as_text(event.payload), digest};
  const bool total = event.order == Order::total;
  Verifier::Result result = total                        ? verifier.authorize(command)
                            : at.stage == Stage::publish ? verifier.check(now_us, command)
                                                         : verifier.admit(now_us, command);
  // The journal may be from version 1.0. The signed length tells the two forms apart.
  if (!result && result.error() == Denial::invalid_signature && at.stage == Stage::read &&
      needs_digest(signed_part(event.payload))) {
    command.unhashed = true;
    result = verifier.authorize(command);
  }
  if (!result) {
    std::string error = gate.deny(command, result.error());
    // The sender's agent has acknowledged the event, and other members may have accepted it.
    if (at.stage != Stage::receive || !gate.denied_only_here()) return error;
    event = {.kind = order::Delivery::Kind::gap,
             .order = Order::fifo,
             .topic = event.topic,
             .sender = event.sender,
             .missed = 1};
    return {};
  }
  // The handlers of plain events also receive this event, so its name needs a grant too.
  const Policy::Signer* const signer = result->signer;
  if (!(signer ? signer->grants : verifier.policy().without_signature)
           .allow(Right::event, event.name)) {
    return gate.deny({CommandKind::event, event.name},
                     signer ? Denial::not_allowed : Denial::signature_required);
  }
  if (signer == nullptr) return {};
  if (at.has_copy) return gate.deny(command, Denial::unsupported_delivery);
  if (total && at.stage != Stage::read) {
    if (const auto denial = check_submission(now_us, at, result->validity))
      return gate.deny(command, *denial);
  }
  event.payload = as_bytes(result->payload);
  event.signer = gate.name_of(signer);
  event.already_delivered = false;  // a copy without the stamp does not verify
  return {};
}

SignedPublication sign_publication(const CommandSigner& signer, const order::Publication& event,
                                   const std::optional<PayloadDigest>& digest) {
  SignedPublication out;
  out.client_id += event.client_id;
  if (event.order == Order::total && event.client_id.empty())
    order::append_decimal(signer.id, out.client_id);
  const ShortText attributes =
      ordered_attributes(std::to_underlying(event.order), out.client_id, event.name);
  out.payload +=
      signer.header({CommandKind::topic, event.topic, attributes, as_text(event.payload), digest});
  if (!digest) out.payload += as_text(event.payload);
  return out;
}

}  // namespace starling::member
