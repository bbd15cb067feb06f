// The part of a Library that starling's two kinds of node share. The cluster is encrypted.
#pragma once

#include <starling/starling.h>

#include <array>

#include "bench/libraries/library.h"

namespace starling::bench {

class CApi : public Library {
 public:
  std::size_t send(std::span<const std::string> payloads) override {
    std::array<starling_user_event, burst_max> burst;
    std::size_t count = 0;
    for (const std::string& payload : payloads)
      burst[count++] = {"e", payload.data(), payload.size()};
    starling_broadcast_burst(node_, burst.data(), &count, nullptr);
    return count;
  }

 protected:
  explicit CApi(Place place) {
    set("node_name", "n" + std::to_string(place.member));
    set("bind", Place::address(place.member));
    set("encrypt_key", "AAECAwQFBgcICQoLDA0ODw==");
    set("retry_interval", "1s");
    if (place.member > 0) set("retry_join", Place::address(0));
    events_[0].size = sizeof(starling_event);
  }
  void set(const char* key, const std::string& value) {
    starling_config_set(config_, key, value.c_str());
  }
  static void check(int code) { require(code >= 0, starling_last_error()); }
  void read_events(int timeout_ms) {
    for (int count = 1; count > 0; timeout_ms = 0) {
      check(count = starling_next_events(node_, events_.data(), events_.size(), timeout_ms));
      for (const starling_event& event : std::span(events_.data(), events_.data() + count)) {
        if (event.kind == STARLING_USER_EVENT) on_payload(event.payload, event.payload_bytes);
      }
    }
  }

  // Both last until the process ends.
  starling_config* config_ = starling_config_new();
  starling_node* node_ = nullptr;

 private:
  std::array<starling_event, 64> events_{};
};

}  // namespace starling::bench
