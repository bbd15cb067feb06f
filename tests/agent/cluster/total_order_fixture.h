// Test fixture: an agent that takes part in total order.
#pragma once

#include "agent/cluster/total_order.h"
#include "agent/members/tag_text.h"
#include "tests/agent/service_fixture.h"

namespace starling::agent {

// An agent that is its own sequencer, if `journal` is a directory.
struct TotalOrderFixture : BackendFixture {
  explicit TotalOrderFixture(const std::string& journal = "")
      : BackendFixture("a", [&](Config& given) {
          given.journal = journal;
          if (!journal.empty()) given.sequencer = "all";
        }) {
    on_event = [this](const Event& event) {
      if (const auto* const user = event.as<events::User>()) ordered_broadcast.take(*user);
      if (const auto* const message = event.as<events::DirectMessage>())
        ordered_broadcast.take(*message);
    };
    // Report the agent's own tag, as the engine would.
    if (journal.empty()) return;
    const auto meta = metadata_of({{"sequencer", "all"}}, 5);
    ordered_broadcast.on_member(
        {.status = MemberStatus::alive, .name = "a", .meta = as_bytes(*meta)});
  }
  std::pair<Published, std::string> publish(bool fallback = false,
                                            Duration timeout = std::chrono::seconds(30),
                                            bool optimistic = false) {
    std::optional<std::pair<Published, std::string>> answer;
    service.publish({.name = "charge",
                     .payload = "42",
                     .topic = "bill",
                     .order = "total",
                     .timeout_ns = timeout.count(),
                     .fallback = fallback,
                     .optimistic = optimistic},
                    [&](const Published& published, const std::string& error) {
                      answer = {published, error};
                    });
    EXPECT_TRUE(run_until([&] { return answer.has_value(); }));
    return answer.value_or(std::pair<Published, std::string>{});
  }
};

inline events::Member sequencer_called(std::string_view name, std::string_view meta) {
  return {.status = MemberStatus::alive, .name = name, .meta = as_bytes(meta)};
}

}  // namespace starling::agent
