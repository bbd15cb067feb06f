#include "agent/member_services.h"

#include "agent/config/config.h"
#include "agent/host/journal_factory.h"
#include "core/base/rng.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t delivered_payload_bytes_max = 2U << 20;  // a larger buffer is not reused

// The configuration has been validated, so the key is valid or empty.
std::vector<std::byte> sequencer_key_from(const std::string& base64) {
  const std::string raw = base64_decode(base64).value_or("");
  const Bytes bytes = as_bytes(raw);
  return {bytes.begin(), bytes.end()};
}

order::OrderOptions order_options(const Config& config, const EngineOptions& engine,
                                  order::Journal* journal, std::uint64_t seed) {
  order::OrderOptions options = default_order_options(engine, seed);
  options.verified_topics = config.order_verified;
  options.signing_key = sequencer_key_from(config.sequencer_key);
  options.gap_time = config.order_gap_time;
  options.retention_bytes = static_cast<std::size_t>(config.order_retention);
  options.journal = journal;
  options.sequencer_topics = config.sequencer;
  options.journal_retention_bytes = static_cast<std::size_t>(config.journal_retention);
  return options;
}

}  // namespace

MemberServices::MemberServices(Parts parts, const EngineOptions& engine,
                               std::optional<kv::MapFile> map)
    : parts_(std::move(parts)),
      journal_(make_journal(parts_.config, engine.keyring, parts_.engine.loop(), parts_.log,
                            [this] { order_.request_poll(); })),
      order_(parts_.engine.member(),
             order_options(parts_.config, engine, journal_.get(), parts_.seed),
             {.deliver = std::bind_front(&MemberServices::deliver, this),
              .advertise = std::bind_front(&MemberServices::advertise, this)}),
      map_(parts_.node, parts_.on_change, std::move(map), Rng(parts_.seed).next()) {}

void MemberServices::add_stats(Tags& numbers) const {
  map_.add_stats(numbers);
  if (journal_) numbers["sequencer"] = to_text(order_.ordering().sequencer_state());
  numbers["direct_messages_dropped"] =
      std::to_string(parts_.engine.commands().best_effort_dropped());
}

void MemberServices::advertise(std::string_view topics, std::uint64_t since) {
  TagsRequest change{
      .tags = {},
      .delete_tags = {order::sequencer_tag, order::since_tag, member::sequencer_proof_tag}};
  if (!topics.empty()) {
    change.tags[order::sequencer_tag] = topics;
    const std::string since_text = since == 0 ? "" : std::to_string(since);
    if (since != 0) change.tags[order::since_tag] = since_text;
    if (const auto key = Ed25519Key::from_secret(sequencer_key_from(parts_.config.sequencer_key))) {
      change.tags[member::sequencer_proof_tag] =
          member::sequencer_proof(*key, {parts_.config.node_name, topics, since_text});
    }
  }
  change_tags_(change);
}

void MemberServices::deliver(const order::Delivery& delivery) {
  if (delivery.kind != order::Delivery::Kind::event || delivery.already_delivered) return;
  assign(delivery, nullptr, delivered_);
  parts_.on_ordered(delivered_);
  if (delivery.payload.size() > delivered_payload_bytes_max) std::string().swap(delivered_.payload);
}

}  // namespace starling::agent
