// Test fixture: C API nodes in one process, connected by simulated datagrams and streams.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tests/lib/c/application.h"
#include "tests/support/alloc_counter.h"

namespace starling::test {

inline constexpr std::uint64_t millisecond = 1'000'000;

inline const Options with_streams{{"disable_streams", "false"}};

struct Program {
  starling_node* node = nullptr;
  std::vector<std::vector<char>> buffers;
  std::vector<starling_tx> tx;
  std::vector<ReportedEvent> reported;
  bool reached = true;
};

class Cluster : public testing::Test {
 protected:
  ~Cluster() override {
    for (auto& [port, program] : programs_) starling_destroy(program.node);
  }

  static starling_address at(std::uint16_t port) {
    starling_address address{};
    const std::string text = "10.0.0.1:" + std::to_string(port);
    EXPECT_EQ(starling_address_parse(text.c_str(), &address), STARLING_OK);
    return address;
  }
  static Config config(const std::string& name, std::uint16_t port, const Options& more = {}) {
    const bool plain = !more.empty() && more[0].second == "memberlist";
    Options options{{"node_name", name},
                    {"advertise", "10.0.0.1:" + std::to_string(port)},
                    {"members_max", "100"}};
    if (!plain) options.insert(options.end(), {{"disable_streams", "true"}, {"detect", "1s"}});
    return config_of(options, more);
  }
  // Replaces an earlier node at the port. It reads the wall clock `startup` ns before its engine
  // starts.
  Program& start(std::uint16_t port, const Config& settings, std::uint64_t startup = 0) {
    Program& program = programs_[port];
    starling_destroy(std::exchange(program, {}).node);
    const std::uint8_t entropy[32] = {++starts_};
    starling_config_set_entropy(settings.get(), entropy);
    const auto wall_us = [](void* now) { return *static_cast<std::uint64_t*>(now) / 1000; };
    starling_config_set_wall_clock(settings.get(), wall_us, &now_);
    EXPECT_EQ(starling_create(settings.get(), nullptr, 0, now_ + startup, &program.node),
              STARLING_OK)
        << starling_last_error();
    now_ += startup;
    program.buffers.resize(64, std::vector<char>(starling_tx_buffer_size(program.node)));
    for (std::vector<char>& buffer : program.buffers) {
      program.tx.push_back({.buffer = buffer.data(), .capacity = buffer.size()});
    }
    return program;
  }
  Program& start(const std::string& name, std::uint16_t port, const Options& more = {}) {
    return start(port, config(name, port, more));
  }
  static starling_request join(Program& program, std::uint16_t through) {
    return starling_join(program.node, ("10.0.0.1:" + std::to_string(through)).c_str());
  }
  static starling_request broadcast(Program& program, const std::string& name,
                                    const std::string& payload = "") {
    return starling_broadcast(program.node, name.c_str(), payload.data(), payload.size(), nullptr);
  }
  // Runs until the request completes, and returns the completion.
  ReportedEvent finish(Program& program, starling_request request) {
    EXPECT_GT(request, 0) << starling_last_error();
    for (int steps = 0; steps < 3'000 && request > 0; ++steps, run(10)) {
      for (const ReportedEvent& each : program.reported) {
        if (each.kind == STARLING_COMPLETE && each.request_id == request) return each;
      }
    }
    ADD_FAILURE() << "no completion";
    return {};
  }

  void run(std::uint64_t milliseconds) {
    for (const std::uint64_t end = now_ + milliseconds * millisecond; now_ < end;
         now_ += millisecond) {
      // Polling only when necessary also tests the deadline.
      for (auto& [port, program] : programs_) {
        const std::uint64_t due = starling_deadline(program.node);
        if (due != UINT64_MAX && (due <= now_ || !wire_[port].empty())) poll(port, program);
      }
    }
  }

  void poll(std::uint16_t port, Program& program) {
    std::deque<Datagram> in = std::exchange(wire_[port], {});
    std::vector<starling_rx> rx;
    for (const Datagram& each : in)
      rx.push_back({at(each.from), each.bytes.data(), each.bytes.size(), 0});
    std::size_t taken = 0;
    starling_poll_result result{};
    do {
      const AllocationCounter allocations;
      ASSERT_EQ(starling_poll_budget(program.node, 0, now_, rx.data() + taken, rx.size() - taken,
                                     program.tx.data(), program.tx.size(), budget_, &result),
                STARLING_OK);
      ASSERT_EQ(allocations.count(), 0u);
      taken += result.rx_consumed;
      for (std::size_t i = 0; i < result.tx_count; ++i) {
        const starling_tx& sent = program.tx[i];
        const char* const bytes = static_cast<const char*>(sent.buffer);
        const auto to = programs_.find(sent.to.port);
        if (to == programs_.end() || !to->second.reached || !program.reached) continue;
        wire_[sent.to.port].push_back({port, std::string(bytes, sent.length)});
      }
      carry_streams(port, program);
    } while (taken < rx.size() || result.tx_count == program.tx.size());
    starling_event event{};
    event.size = sizeof event;
    for (;; program.reported.emplace_back(event)) {
      const AllocationCounter allocations;
      const int read = starling_next_event(program.node, &event, 0);
      control_allocations_ += allocations.count();
      if (after_read_) after_read_(program);
      if (read != 1) return;
    }
  }

  // One end of a simulated stream. Each connect creates an accepted end on the other node.
  struct End {
    std::uint16_t port;
    std::uint32_t stream;
    bool operator<(const End& other) const {
      return std::pair(port, stream) < std::pair(other.port, other.stream);
    }
  };
  void deliver_stream_event(const End& end, starling_stream_change change,
                            const std::string& bytes = "") {
    Program& program = programs_.at(end.port);
    const starling_stream_event event{.change = change,
                                      .stream = end.stream,
                                      .peer = at(1),
                                      .bytes = bytes.data(),
                                      .length = bytes.size(),
                                      .error_number = 0};
    ASSERT_EQ(starling_on_stream(program.node, now_, &event), STARLING_OK);
    carry_streams(end.port, program);
  }
  void carry_streams(std::uint16_t port, Program& program) {
    starling_stream_op op;
    std::vector<std::pair<starling_stream_op, std::string>> ops;
    while (starling_next_stream_op(program.node, &op) == 1) {
      ops.emplace_back(op, std::string(static_cast<const char*>(op.bytes), op.length));
    }
    for (const auto& [each, bytes] : ops) {
      const End end{port, each.stream};
      if (each.action == STARLING_STREAM_CONNECT) {
        if (!program.reached || !programs_.at(each.to.port).reached) continue;
        const End other{each.to.port, (1u << 31) + ++accepted_};
        peers_[end] = other;
        peers_[other] = end;
        deliver_stream_event(other, STARLING_STREAM_ACCEPTED);
        deliver_stream_event(end, STARLING_STREAM_CONNECTED);
      } else if (peers_.contains(end)) {
        const End other = peers_[end];
        if (each.action == STARLING_STREAM_WRITE) {
          deliver_stream_event(other, STARLING_STREAM_READABLE, bytes);
          deliver_stream_event(end, STARLING_STREAM_WRITTEN);
        } else if (each.action != STARLING_STREAM_KEEP) {
          peers_.erase(end);
          if (peers_.contains(other)) deliver_stream_event(other, STARLING_STREAM_CLOSED);
        }
      }
    }
  }

  static std::set<std::string> names(const Program& program, starling_event_kind kind) {
    std::set<std::string> found;
    for (const ReportedEvent& reported : program.reported) {
      if (reported.kind == kind) found.insert(reported.name);
    }
    return found;
  }

  static std::vector<ReportedEvent> all(const Program& program, starling_event_kind kind) {
    std::vector<ReportedEvent> found = program.reported;
    std::erase_if(found, [&](const ReportedEvent& each) { return each.kind != kind; });
    return found;
  }
  // Returns the number of completions with this result.
  static long completed(const Program& program, int result = STARLING_OK) {
    return std::ranges::count(all(program, STARLING_COMPLETE), result, &ReportedEvent::result);
  }

  struct Datagram {
    std::uint16_t from;
    std::string bytes;
  };
  const starling_budget* budget_ = nullptr;  // applied to every poll
  std::size_t control_allocations_ = 0;      // while reading events
  std::function<void(Program&)> after_read_;
  std::uint64_t now_ = 5 * millisecond;
  std::map<std::uint16_t, Program> programs_;
  std::map<std::uint16_t, std::deque<Datagram>> wire_;
  std::map<End, End> peers_;
  std::uint32_t accepted_ = 0;
  std::uint8_t starts_ = 0;
};

}  // namespace starling::test
