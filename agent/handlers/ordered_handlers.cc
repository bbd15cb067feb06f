#include "agent/handlers/ordered_handlers.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <fmt/format.h>

#include "core/base/hash.h"
#include "wire/base/number.h"

namespace starling::agent {
namespace {

constexpr Duration restored_check_interval = std::chrono::milliseconds(50);

// A handler that skips this many deliveries lets the event loop run.
constexpr int skipped_deliveries_max = 256;
constexpr Duration script_retry_delay = std::chrono::seconds(1);

// Hashes, because a command may be long, or contain a line break or a secret.
std::string handler_key(std::string_view filter, std::string_view command) {
  return fmt::format("{:016x}-{:016x}", std::to_underlying(hash_name(filter)),
                     std::to_underlying(hash_name(command)));
}

// Returns the keys of `handlers` that have the same filter as `key`.
template <class Map>
std::vector<std::string> keys_with_filter_of(const std::string& key, const Map& handlers,
                                             const Map& except) {
  std::vector<std::string> keys;
  for (const auto& [other, handler] : handlers) {
    if (other.starts_with(key.substr(0, key.find('-'))) && !except.contains(other))
      keys.push_back(other);
  }
  return keys;
}

}  // namespace

struct OrderedHandlers::Handler {
  struct Definition {
    std::string key, filter, topic, command;
    bool ordered = false;     // runs for events and gaps
    bool optimistic = false;  // runs for tentative and void events
  };
  Definition definition;
  std::string cursor;  // after the last finished delivery; empty until the first subscription
  std::unique_ptr<order::Consumer> consumer;
  std::shared_ptr<const HandlerEvent> running;
  bool retries = false;  // the script for `running`, which no journal has, has failed to start
  // The wall clock at the first subscription. It follows `cursor` while that has no group.
  std::optional<std::uint64_t> since_us;

  void update_cursor() {
    const order::Cursor current = consumer->cursor();
    if (current.size() > current.count(order::GroupId::local)) since_us.reset();
    cursor = order::to_text(current) + (since_us ? " " + std::to_string(*since_us) : "");
  }

  bool runs_for(const order::Delivery& delivery) const {
    using enum order::Delivery::Kind;
    if (delivery.kind == progress) return false;
    const bool is_final = delivery.kind == event || delivery.kind == gap;
    return is_final ? definition.ordered : definition.optimistic;
  }
};

OrderedHandlers::OrderedHandlers(Parts parts, const std::map<std::string, std::string>& cursors)
    : parts_(std::move(parts)) {
  for (const auto& [key, cursor] : cursors) {
    handlers_[key] = std::make_shared<Handler>();
    handlers_[key]->cursor = cursor;
  }
}

OrderedHandlers::Handlers OrderedHandlers::handlers_of(const std::vector<EventScript>& scripts) {
  Handlers handlers;
  for (const auto& [filter, command] : scripts) {
    if (!filter.needs_consumer()) continue;
    const auto has = [&](const char* kind) {
      return std::ranges::count(scripts, EventScript{{kind, filter.name}, command}) > 0;
    };
    std::string text = has("ordered") ? "ordered" : "optimistic";
    if (!filter.name.empty()) text += ":" + filter.name;
    const std::string key = handler_key(text, command);
    handlers[key] = std::make_shared<Handler>();
    handlers[key]->definition = {.key = key,
                                 .filter = text,
                                 .topic = filter.name,
                                 .command = command,
                                 .ordered = has("ordered"),
                                 .optimistic = has("optimistic")};
  }
  return handlers;
}

void OrderedHandlers::set_scripts(const std::vector<EventScript>& scripts) {
  const Handlers before = std::exchange(handlers_, handlers_of(scripts));
  for (auto& [key, handler] : handlers_) {
    const std::vector<std::string> earlier = keys_with_filter_of(key, before, handlers_);
    const bool is_only =
        earlier.size() == 1 && keys_with_filter_of(key, handlers_, before) == std::vector{key};
    if (const auto kept = before.find(is_only ? earlier.front() : key); kept != before.end()) {
      std::swap(kept->second->definition, handler->definition);
      handler = kept->second;
    }
    // The saved scripts of an edited handler are dropped, so it needs a gap.
    if (!handler->consumer) subscribe(handler, !is_only);
    parts_.store(key, handler->cursor);
  }
  // Last, so that a crash in between cannot lose the cursor of a handler whose key has changed.
  for (const auto& [key, handler] : before) {
    if (!handlers_.contains(key)) parts_.store(key, "");
  }
  // A handler of an earlier run waits until its saved scripts have been restored.
  for (const auto& [key, handler] : handlers_)
    before.contains(key) ? pull_after({}, handler) : pull(handler);
}

void OrderedHandlers::subscribe(const std::shared_ptr<Handler>& handler, bool checkpointed) {
  const Handler::Definition& definition = handler->definition;
  // Always optimistic, because a reload can add that filter to a running handler.
  order::Subscription subscription{
      .topic = definition.topic, .optimistic = true, .checkpointed = checkpointed};
  subscription.on_ready = [this, weak = std::weak_ptr(handler)] { pull(weak.lock()); };
  const std::uint64_t now_us = order_now().wall_us;
  const std::string_view saved = handler->cursor;
  const std::size_t space = saved.find(' ');
  if (saved.empty()) {
    handler->since_us = now_us;
  } else if (auto after = order::parse_cursor(saved.substr(0, space))) {
    if (space != saved.npos)
      handler->since_us = number_from<std::uint64_t>(saved.substr(space + 1));
    // After a clock was set back, a replay is the safe choice.
    if (handler->since_us && *handler->since_us <= now_us) {
      subscription.age = std::chrono::microseconds(now_us - *handler->since_us);
      after->erase(order::GroupId::all);  // the text of an empty cursor
    }
    subscription.after = std::move(*after);
  } else {
    parts_.log.warn("agent: Invalid handler cursor, starting at the oldest event: filter={}",
                    definition.filter);
    subscription.oldest = true;
  }
  auto consumer = parts_.ordering.subscribe(order_now(), std::move(subscription));
  if (!consumer) {
    return parts_.log.err("agent: Failed to start handler: filter={} error={}", definition.filter,
                          consumer.error());
  }
  handler->consumer = std::move(*consumer);
  if (handler->cursor.empty()) handler->update_cursor();
}

void OrderedHandlers::pull(const std::shared_ptr<Handler>& handler) {
  if (!handler || !handler->consumer || handler->running || stopping_) return;
  if (parts_.runner.has_restored(handler->definition.command))
    return pull_after(restored_check_interval, handler);
  for (int skipped = 0; skipped < skipped_deliveries_max; ++skipped) {
    const order::Delivery* const delivery = handler->consumer->next();
    if (delivery != nullptr && !handler->runs_for(*delivery)) {
      handler->update_cursor();
      continue;
    }
    parts_.store(handler->definition.key, handler->cursor);
    if (delivery == nullptr) return;
    const auto event = std::make_shared<HandlerEvent>();
    assign(*delivery, handler->consumer.get(), *event);
    handler->running = event;
    return run(handler);
  }
  pull_after({}, handler);
}

void OrderedHandlers::pull_after(Duration delay, const std::shared_ptr<Handler>& handler) {
  parts_.loop.after(delay, [this, weak = std::weak_ptr(handler)] {
    if (const auto locked = weak.lock()) pull(locked);
  });
}

void OrderedHandlers::run(const std::shared_ptr<Handler>& handler) {
  handler->retries = false;
  parts_.runner.run_concurrently(handler->running, handler->definition.command,
                                 [this, weak = std::weak_ptr(handler)](const ScriptResult& result) {
                                   if (const auto locked = weak.lock()) on_end(locked, result);
                                 });
}

void OrderedHandlers::on_end(const std::shared_ptr<Handler>& handler, const ScriptResult& result) {
  if (result.end == ScriptResult::End::not_started) {
    // E2BIG means that the event's name is too long for the environment. Other errors, such as a
    // lack of memory or of descriptors, are temporary.
    if (result.status == ECANCELED) {
      parts_.log.warn(
          "agent: Skipping an event whose handler was interrupted twice: filter={} id={}; read it "
          "with 'starling follow'",
          handler->definition.filter, handler->running->position->id);
    } else if (result.status != E2BIG) {
      handler->retries = handler->running->is_unsequenced();
      parts_.loop.after(script_retry_delay, [this, weak = std::weak_ptr(handler)] {
        if (const auto locked = weak.lock(); locked && !stopping_) run(locked);
      });
      return;
    }
    ++dropped_;
  }
  handler->running.reset();
  handler->update_cursor();
  parts_.store(handler->definition.key, handler->cursor);
  pull(handler);
}

void OrderedHandlers::stop(Duration limit) {
  stopping_ = true;
  const auto is_running = [](const auto& entry) { return entry.second->running != nullptr; };
  const Instant until = EventLoop::now() + limit;
  while (std::ranges::any_of(handlers_, is_running) && EventLoop::now() < until) {
    parts_.loop.run_once(std::chrono::milliseconds(10));
  }
}

void OrderedHandlers::hand_over() {
  HandlerEvent event;
  for (const auto& [key, handler] : std::exchange(handlers_, {})) {
    if (!handler->consumer || !handler->definition.ordered) continue;
    const std::string& command = handler->definition.command;
    if (handler->retries) parts_.runner.defer(*handler->running, command);
    while (const order::Delivery* const delivery = handler->consumer->next_local()) {
      assign(*delivery, nullptr, event);
      if (!event.is_optimistic()) parts_.runner.defer(event, command);
    }
  }
}

node::Checkpoints::Progress OrderedHandlers::progress() const {
  if (handlers_.empty()) return {0, UINT64_MAX};
  node::Checkpoints::Progress progress{parts_.ordering.local_entries(), UINT64_MAX};
  for (const auto& [key, handler] : handlers_) {
    if (handler->consumer)
      progress.passed =
          std::min(progress.passed, handler->retries ? 0 : handler->consumer->local_read());
  }
  return progress;
}

HandlerLags OrderedHandlers::lags() const {
  HandlerLags lags;
  for (const auto& [key, handler] : handlers_) {
    if (!handler->consumer) continue;
    std::uint64_t& lag = lags[handler->definition.filter];
    lag = std::max(lag, handler->consumer->lag() + (handler->running ? 1 : 0));
  }
  return lags;
}

}  // namespace starling::agent
