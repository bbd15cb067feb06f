// Library: one member of a broadcast library under test. Each program links one implementation.
#pragma once

#include <memory>
#include <span>
#include <string>

namespace starling::bench {

struct Place {
  int member = 0, members = 0;  // member 0 sends
  static std::string address(int number) {
    return "127.0.1." + std::to_string(number + 1) + ":7946";
  }
};

class Library {
 public:
  static constexpr std::size_t burst_max = 256;
  virtual ~Library() = default;
  // Sends the first of at most burst_max payloads, and returns how many were accepted.
  virtual std::size_t send(std::span<const std::string> payloads) = 0;
  // Calls on_payload() for the events that have arrived. Without any, waits up to `timeout_ms`.
  virtual void receive(int timeout_ms) = 0;
};
std::unique_ptr<Library> open_library(Place place);

// Reads the first payload_header_bytes of an event. One thread at a time may call it.
inline constexpr std::size_t payload_header_bytes = 16;
void on_payload(const void* bytes, std::size_t size);
// Ends the process with this error unless `condition` holds.
void require(bool condition, const char* error);

}  // namespace starling::bench
