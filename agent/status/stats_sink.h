// Sends metrics to a statsd server over UDP or to a statsite server over TCP.
//
// See protocol/serf section 16.6. Lines are batched for 100 ms. UDP packets hold at most 1400
// bytes. The host name is resolved off the control thread, at startup and before each reconnect.
// The sink never blocks: it buffers up to lines_bytes_max bytes, and drops and counts lines that do
// not fit. Owned by the agent; control thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "agent/base/dns/resolver.h"
#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"
#include "io/file.h"

namespace starling::agent {

class StatsSink {
 public:
  enum class Kind : std::uint8_t { statsd, statsite };
  static constexpr std::uint16_t default_port = 8125;
  static constexpr std::size_t packet_bytes_max = 1'400;
  static constexpr std::size_t lines_bytes_max = 256U << 10;
  struct Options {
    Kind kind = Kind::statsd;
    std::string address;  // host:port
    Duration flush_interval = std::chrono::milliseconds(100);
    Duration retry_interval = std::chrono::seconds(5);  // delay after a failure, as in Serf
  };

  StatsSink(EventLoop& loop, Resolver& resolver, Log& log, Options options);
  ~StatsSink();
  StatsSink(const StatsSink&) = delete;
  StatsSink& operator=(const StatsSink&) = delete;

  void add(std::string_view line);
  std::uint64_t dropped() const { return dropped_; }

 private:
  void resolve_address();
  void connect(const Endpoint& endpoint);
  void failed(std::string_view why);
  void flush();
  void send_packets();
  void send_stream();

  EventLoop& loop_;
  Resolver& resolver_;
  Log& log_;
  Options options_;
  io::File socket_;
  std::size_t attempts_ = 0;  // each attempt to connect uses the next address of the name
  bool connected_ = false;
  bool partial_line_ = false;  // the first buffered line has been partly sent over TCP
  std::string lines_;
  std::uint64_t dropped_ = 0;
  EventLoop::TimerId flush_timer_ = 0;
  EventLoop::TimerId retry_timer_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // set to false by the destructor
};

}  // namespace starling::agent
