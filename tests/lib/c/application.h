// The parts of an application that the tests of both kinds of node share.
#pragma once

#include <gtest/gtest.h>
#include <starling/starling.h>

#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace starling::test {

using Options = std::vector<std::pair<std::string, std::string>>;
using Config = std::shared_ptr<starling_config>;

inline constexpr const char* first_key = "AAECAwQFBgcICQoLDA0ODw==";
inline constexpr const char* second_key = "EBESExQVFhcYGRobHB0eHw==";

inline Config config_of(const Options& options, const Options& more = {}) {
  Config config(starling_config_new(), starling_config_free);
  for (const Options& list : {options, more}) {
    for (const auto& [key, value] : list) {
      EXPECT_EQ(starling_config_set(config.get(), key.c_str(), value.c_str()), STARLING_OK)
          << starling_last_error();
    }
  }
  return config;
}

// A copy of an event that a node reported.
struct ReportedEvent : starling_event {
  ReportedEvent() : starling_event{.result = 1} {}
  explicit ReportedEvent(const starling_event& event)
      : starling_event(event),
        name(event.name),
        sender(event.sender),
        text(event.payload, event.payload_bytes),
        topic(event.topic),
        id(event.id) {
    for (const starling_pair& pair : std::span(event.pairs, event.pair_count)) {
      pairs[pair.key] = {pair.value, pair.value_bytes};
    }
  }
  std::string name, sender, text, topic, id;
  std::map<std::string, std::string> pairs;
};

}  // namespace starling::test
