#include "agent/member_services.h"

#include "agent/config/config.h"
#include "agent/host/journal_factory.h"
#include "core/base/rng.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t delivered_payload_bytes_max = 2U << 20;  // a larger buffer is not reused

}  // namespace

MemberServices::MemberServices(Parts parts, const EngineOptions& engine,
                               std::optional<kv::MapFile> map)
    : parts_(std::move(parts)),
      journal_(make_journal(parts_.config, engine.keyring, parts_.engine.loop(), parts_.log,
                            [this] { order_.service().request_poll(); })),
      order_(parts_.node, engine,
             {.journal = journal_.get(),
              .topics = parts_.config.sequencer,
              .signing_key = base64_decode(parts_.config.sequencer_key).value_or(""),
              .retention_bytes = static_cast<std::size_t>(parts_.config.journal_retention)},
             std::bind_front(&MemberServices::deliver, this), parts_.seed),
      map_(parts_.node, parts_.on_change, std::move(map), Rng(parts_.seed).next()) {}

void MemberServices::collect(MetricSink& sink) const {
  map_.collect(sink);
  if (journal_) sink.detail("sequencer", to_text(order_.service().ordering().sequencer_state()));
  sink.detail("direct_messages_dropped", parts_.engine.commands().best_effort_dropped());
}

void MemberServices::deliver(const order::Delivery& delivery) {
  // The engine reports the gaps of sender logs itself.
  if (delivery.kind == order::Delivery::Kind::gap && delivery.sequenced()) {
    return parts_.on_ordered(
        {.kind = HandlerEvent::Kind::gap, .missed = std::max<std::uint64_t>(delivery.missed, 1)});
  }
  if (delivery.kind != order::Delivery::Kind::event || delivery.already_delivered) return;
  assign(delivery, nullptr, delivered_);
  parts_.on_ordered(delivered_);
  if (delivery.payload.size() > delivered_payload_bytes_max) std::string().swap(delivered_.payload);
}

}  // namespace starling::agent
