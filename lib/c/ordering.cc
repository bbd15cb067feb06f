// The functions of lib/include/starling/ordering.h.
#include "lib/c/node.h"
#include "node/ordered_events.h"

using namespace starling;
using namespace starling::capi;

namespace {

using Kind = order::Delivery::Kind;
static_assert(std::to_underlying(Order::total) == STARLING_ORDER_TOTAL);

// How far a subscription reads ahead of the application.
constexpr std::size_t read_ahead_bytes = 1u << 20;

std::size_t unread_bytes_of(std::string_view name, std::size_t payload_bytes,
                            std::string_view cursor) {
  return sizeof(OwnedEvent) + name.size() + payload_bytes + cursor.size();
}

// The result refers to `id`, which is overwritten.
EventView event_of(const order::Delivery& delivery, starling_event_kind kind, std::string& id) {
  id.clear();
  order::append_id(delivery, id);
  EventView event{.fields = {.kind = kind,
                             .count = delivery.missed,
                             .lamport_time = to_number(delivery.time),
                             .order = static_cast<starling_order>(delivery.order),
                             .timestamp_us = delivery.timestamp,
                             .tentative_id = delivery.tentative_id},
                  .name = delivery.name,
                  .sender = delivery.sender,
                  .payload = as_text(delivery.payload),
                  .topic = delivery.topic,
                  .id = id,
                  .signer = delivery.signer,
                  .payload_owner = delivery.payload_owner};
  if (delivery.late) event.fields.flags |= STARLING_EVENT_LATE;
  if (delivery.kind == Kind::tentative) event.fields.flags |= STARLING_EVENT_TENTATIVE;
  if (delivery.kind == Kind::voided) event.fields.flags |= STARLING_EVENT_VOID;
  return event;
}

// Completes publications and commits, whose tags are their request ids.
class Outcomes final : public order::OutcomeListener {
 public:
  explicit Outcomes(Node& node) : node_(node) {}

  void on_outcome(std::uint64_t tag, const order::Outcome& outcome) override {
    node_.large_sends.release(static_cast<starling_request>(tag));
    EventView event{.fields = {.count = outcome.serf_members_missed,
                               .order = static_cast<starling_order>(outcome.order)}};
    if (outcome.duplicate) event.fields.flags = STARLING_EVENT_DUPLICATE;
    if (outcome.error.empty()) {
      id_.clear();
      order::append_id({.order = outcome.order,
                        .group = outcome.group,
                        .position = outcome.position,
                        .timestamp = outcome.timestamp},
                       id_);
      event.id = id_;
      return node_.requests.succeed(static_cast<starling_request>(tag), event);
    }
    node_.requests.complete(
        static_cast<starling_request>(tag),
        {outcome.uncertain ? ErrorCode::timeout : ErrorCode::failed, std::string(outcome.error)},
        event.to_owned());
  }

 private:
  Node& node_;
  std::string id_;
};

// Each public function returns a code.
class OrderedEvents final : public OptionalService {
 public:
  explicit OrderedEvents(Node& node)
      : node_(node),
        events_(node.inner(), node.settings().engine, {},
                std::bind_front(&OrderedEvents::report_as_user_event, this), node.random()) {
    node_.pending.on_ordered_read = [this](const starling_event& event) {
      read_ahead(event.request_id, unread_bytes_of(event.name, event.payload_bytes, event.cursor));
    };
  }
  ~OrderedEvents() override { node_.pending.on_ordered_read = nullptr; }

  int publish(starling_request id, order::Publication publication) {
    if (const int code = check_space()) return code;
    if (!node_.settings().sign_key) return submit(id, publication);
    if (node_.large_sends.busy()) return fail(STARLING_EBUSY);
    if (needs_digest(publication.payload)) return publish_large(id, publication);
    const member::SignedPublication signed_event =
        member::sign_publication(*node_.signer(), publication);
    publication.client_id = signed_event.client_id;
    publication.payload = as_bytes(signed_event.payload);
    publication.borrowed = false;
    return submit(id, publication);
  }
  int commit(starling_request id, std::string_view name,
             const std::optional<order::Cursor>& cursor) {
    if (const int code = check_space()) return code;
    return accepted(service_.ordering().commit(service_.now(), name, cursor, outcomes_,
                                               static_cast<std::uint64_t>(id)));
  }
  int subscribe(starling_request id, order::Subscription subscription) {
    subscription.on_ready = [this, id] { read_ahead(id, 0); };
    auto consumer = service_.ordering().subscribe(service_.now(), std::move(subscription));
    if (!consumer) return fail(STARLING_EINVAL, consumer.error());
    subscriptions_[id].consumer = std::move(*consumer);
    ++node_.subscriptions;
    read_ahead(id, 0);
    return STARLING_OK;
  }
  int unsubscribe(starling_request id) {
    if (subscriptions_.erase(id) == 0) return fail(STARLING_ENOTFOUND, "no such subscription");
    --node_.subscriptions;
    node_.requests.succeed(id);
    return STARLING_OK;
  }

 private:
  struct Subscribed {
    std::unique_ptr<order::Consumer> consumer;
    std::size_t unread_bytes = 0;
  };

  int submit(starling_request id, const order::Publication& event) {
    return accepted(service_.ordering().publish(service_.now(), event, outcomes_,
                                                static_cast<std::uint64_t>(id)));
  }
  int publish_large(starling_request id, const order::Publication& given) {
    const auto send = [this, id, given, topic = std::string(given.topic),
                       name = std::string(given.name),
                       client_id = std::string(given.client_id)](const LargeSends::Prepared& copy) {
      if (const int code = check_space()) return code;
      order::Publication event = given;
      event.topic = topic;
      event.name = name;
      event.client_id = client_id;
      event.payload = copy.payload;
      const auto header = member::sign_publication(*node_.signer(), event, copy.digest);
      event.client_id = header.client_id;
      event.payload = copy.with_header(header.payload);
      event.borrowed = true;
      return submit(id, event);
    };
    return node_.large_sends.start({id, given.payload, given.borrowed, send});
  }
  // The node itself reports the gaps of sender logs.
  void report_as_user_event(const order::Delivery& delivery) {
    if (delivery.kind == Kind::event && !delivery.already_delivered) {
      node_.pending.push_view(event_of(delivery, STARLING_USER_EVENT, id_));
    } else if (delivery.kind == Kind::gap && delivery.sequenced()) {
      node_.pending.push_view(event_of(delivery, STARLING_USER_EVENT_GAP, id_));
    }
  }
  int check_space() {
    if (const int code = node_.admit()) return code;
    return service_.ordering().has_space() ? STARLING_OK : fail(STARLING_EBUSY);
  }
  int accepted(const std::expected<void, Error>& result) {
    return result ? STARLING_OK : fail(result.error());
  }
  // `read_bytes` is the size of the event that the application has just read.
  void read_ahead(starling_request id, std::size_t read_bytes) {
    const auto found = subscriptions_.find(id);
    if (found == subscriptions_.end()) return;
    auto& [consumer, unread_bytes] = found->second;
    for (unread_bytes -= read_bytes; unread_bytes < read_ahead_bytes;) {
      const order::Delivery* const delivery = consumer->next();
      if (delivery == nullptr) return;
      EventView event = event_of(*delivery, STARLING_ORDERED_EVENT, id_);
      if (delivery->kind == Kind::gap) event.fields.kind = STARLING_ORDERED_GAP;
      if (delivery->kind == Kind::progress) event.fields.kind = STARLING_ORDERED_PROGRESS;
      event.fields.request_id = id;
      cursor_.clear();
      consumer->append_cursor(cursor_);
      event.cursor = cursor_;
      unread_bytes += unread_bytes_of(event.name, event.payload.size(), event.cursor);
      node_.pending.push_view(event);
    }
  }

  Node& node_;
  const std::shared_ptr<Outcomes> outcomes_ = std::make_shared<Outcomes>(node_);
  std::string id_, cursor_;  // reused for each event
  node::OrderedEvents events_;
  member::OrderService& service_ = events_.service();
  std::map<starling_request, Subscribed> subscriptions_;
};

int fail_disabled() {
  return fail(STARLING_EUNSUPPORTED, "ordering is off; call starling_config_enable_ordering()");
}

starling_request request_ordered(starling_node* node,
                                 Body<OrderedEvents&, starling_request> start) {
  return request(node, [&](starling_request id) {
    return node->ordering ? start(static_cast<OrderedEvents&>(*node->ordering), id)
                          : fail_disabled();
  });
}

// Leaves `cursor` empty if `text` is NULL.
int read_cursor(const char* text, std::optional<order::Cursor>& cursor) {
  if (text == nullptr) return STARLING_OK;
  auto parsed = order::parse_cursor(text);
  if (!parsed) return fail(STARLING_EINVAL, parsed.error());
  cursor = std::move(*parsed);
  return STARLING_OK;
}

}  // namespace

int starling_config_enable_ordering(starling_config* config) {
  if (config == nullptr) return fail_null();
  config->ordering = [](Node& node) -> std::unique_ptr<OptionalService> {
    return std::make_unique<OrderedEvents>(node);
  };
  return STARLING_OK;
}

starling_request starling_publish(starling_node* node, const char* name, const void* payload,
                                  size_t bytes, const starling_publish_options* options) {
  if (name == nullptr || options == nullptr) return fail_null();
  starling_publish_options given{};
  if (const int code = read_versioned(options, &given, sizeof given)) return code;
  if (given.order < STARLING_ORDER_FIFO || given.order > STARLING_ORDER_TOTAL) {
    return fail(STARLING_EINVAL, "`order` must be FIFO, causal, time or total order");
  }
  return request_ordered(node, [&](OrderedEvents& ordered, starling_request id) {
    if (const int code = check_payload(payload, bytes, sequenced_bytes_max)) return code;
    if (const int code = node->cell ? node->cell->admit_event() : STARLING_OK) return code;
    return ordered.publish(
        id, {.order = static_cast<Order>(given.order),
             .topic = text_or_empty(given.topic),
             .name = name,
             .payload = bytes_at(payload, bytes),
             .starling_only = given.starling_only != 0,
             .client_id = text_or_empty(given.client_id),
             .timeout = std::chrono::milliseconds(given.timeout_ms),
             .fallback = given.fallback != 0,
             .optimistic = given.optimistic != 0,
             .borrowed = given.borrow_payload != 0 && bytes > PlainEvent::bytes_max});
  });
}

starling_request starling_subscribe(starling_node* node,
                                    const starling_subscription* subscription) {
  if (subscription == nullptr) return fail_null();
  starling_subscription given{};
  if (const int code = read_versioned(subscription, &given, sizeof given)) return code;
  return request_ordered(node, [&](OrderedEvents& ordered, starling_request id) {
    order::Subscription wanted{.topic = std::string(text_or_empty(given.topic)),
                               .oldest = text_or_empty(given.after) == "oldest",
                               .name = std::string(text_or_empty(given.consumer)),
                               .optimistic = given.optimistic != 0,
                               .total_only = given.total_only != 0};
    if (const int code = read_cursor(wanted.oldest ? nullptr : given.after, wanted.after))
      return code;
    return ordered.subscribe(id, std::move(wanted));
  });
}

int starling_unsubscribe(starling_node* node, starling_request subscription) {
  return call_node(node, [&] {
    if (!node->ordering) return fail_disabled();
    return static_cast<OrderedEvents&>(*node->ordering).unsubscribe(subscription);
  });
}

starling_request starling_commit(starling_node* node, const char* consumer, const char* cursor) {
  if (consumer == nullptr) return fail_null();
  return request_ordered(node, [&](OrderedEvents& ordered, starling_request id) {
    std::optional<order::Cursor> parsed;
    if (const int code = read_cursor(cursor, parsed)) return code;
    return ordered.commit(id, consumer, parsed);
  });
}
