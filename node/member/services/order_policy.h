// Applies a policy to ordered events and sequencers. Control thread only.
//
// A signed total order event has a signed client id, so the journal rejects its duplicates, also
// after a failover. Consumers check no time, so all of them decide alike on events of any age.
#pragma once

#include "node/member/commands/gate.h"
#include "node/order/ordering.h"

namespace starling::member {

// The tag with which a sequencer proves that it holds its key.
inline constexpr const char* sequencer_proof_tag = "sequencer_proof";
inline constexpr std::size_t sequencer_proof_bytes = 88;

// A member's name, and the values of its order::sequencer_tag and order::since_tag.
struct SequencerClaim {
  std::string_view member, topics, since;
};
// Returns the value of sequencer_proof_tag.
std::string sequencer_proof(const Ed25519Key& key, const SequencerClaim& claim);
// Returns false if the encoded tags claim topics that the member may not sequence.
bool allows_sequencer_tags(const Policy& policy, std::string_view member, Bytes tags);

// Implement the functions of order::OrderOptions. `gate` must be enabled. For `digest`, see
// CommandParts.
order::SequencerTrust sequencer_trust(const Policy& policy, std::string_view topics);
std::string authorize_ordered(Gate& gate, std::uint64_t now_us, const order::Authorization& at,
                              order::Delivery& event,
                              const std::optional<PayloadDigest>& digest = {});

// The fields that replace those of a publication.
struct SignedPublication {
  ShortText client_id;
  PayloadText payload;
};
// Generates a client id for a total order event that has none. With the `digest` of a large
// payload, the result has only the header, which the caller puts before that payload.
SignedPublication sign_publication(const CommandSigner& signer, const order::Publication& event,
                                   const std::optional<PayloadDigest>& digest = {});

}  // namespace starling::member
