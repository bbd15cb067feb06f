// Test fixture: C API nodes in one process, connected by simulated datagrams and streams.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "capi/starling.h"
#include "tests/support/alloc_counter.h"

namespace starling::test {

inline constexpr std::uint64_t millisecond = 1'000'000;

struct Free {
  void operator()(void* memory) const { std::free(memory); }
};

// A copy of an event that a node reported.
struct ReportedEvent {
  starling_event_kind kind;
  std::string name, text;
  std::uint32_t number;
  std::string role;
  std::uint64_t count;
};

struct Program {
  starling_node* node = nullptr;
  std::unique_ptr<void, Free> memory;
  std::vector<std::vector<char>> buffers;
  std::vector<starling_tx> tx;
  std::uint64_t due = 0;
  std::vector<ReportedEvent> reported;
  std::map<std::string, std::uint64_t> counters;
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
  static starling_options options(const char* name, std::uint16_t port,
                                  std::uint32_t flags = STARLING_NO_STREAMS) {
    starling_options options;
    starling_options_init(&options, sizeof options);
    options.name = name;
    options.advertise = at(port);
    options.members_max = 100;
    options.seed = port;
    options.flags = flags;
    options.detect_ms = 1000;
    return options;
  }
  Program& start(std::uint16_t port, const starling_options& options) {
    Program& program = programs_[port];
    const std::size_t bytes = (starling_footprint(&options) + 63) / 64 * 64;
    program.memory.reset(std::aligned_alloc(64, bytes));
    std::memset(program.memory.get(), 0, bytes);
    EXPECT_EQ(starling_create(&options, program.memory.get(), bytes, now_, &program.node),
              STARLING_OK);
    program.tx.resize(64);
    program.buffers.resize(64, std::vector<char>(starling_tx_buffer_size(program.node)));
    for (std::size_t i = 0; i < program.tx.size(); ++i)
      program.tx[i].buffer = program.buffers[i].data();
    return program;
  }
  Program& start(const char* name, std::uint16_t port, std::uint32_t flags = STARLING_NO_STREAMS) {
    return start(port, options(name, port, flags));
  }
  int join(Program& program, std::uint16_t through) {
    const starling_address address = at(through);
    return starling_join(program.node, &address);
  }

  void run(std::uint64_t milliseconds) {
    for (const std::uint64_t end = now_ + milliseconds * millisecond; now_ < end;
         now_ += millisecond) {
      for (auto& [port, program] : programs_) poll(port, program);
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
    while (starling_next_event(program.node, &event) == 1) {
      if (event.kind == STARLING_COUNTERS) {
        const std::span all(static_cast<const starling_counter*>(event.payload),
                            event.payload_bytes / sizeof(starling_counter));
        for (const starling_counter& each : all) program.counters[each.name] = each.value;
      }
      char role[32] = "";
      starling_tag(&event, "role", role, sizeof role);
      program.reported.push_back(
          {event.kind, event.name,
           event.kind == STARLING_USER_EVENT
               ? std::string(static_cast<const char*>(event.payload), event.payload_bytes)
               : "",
           event.member_index, role, event.count});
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

  struct Datagram {
    std::uint16_t from;
    std::string bytes;
  };
  const starling_budget* budget_ = nullptr;  // applied to every poll
  std::uint64_t now_ = 5 * millisecond;
  std::map<std::uint16_t, Program> programs_;
  std::map<std::uint16_t, std::deque<Datagram>> wire_;
  std::map<End, End> peers_;
  std::uint32_t accepted_ = 0;
};

}  // namespace starling::test
