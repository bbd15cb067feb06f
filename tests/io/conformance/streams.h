// The stream tests of the conformance suite. Each transport instantiates them.
#pragma once

#include "tests/io/conformance/harness.h"

namespace starling::io {

// Two transports and one stream between them: a connects, b accepts.
class StreamConformance : public Conformance {
 protected:
  void open_pair(TransportOptions b_options = {.bind = loopback_v4()}) {
    OPEN(a, {.bind = b_options.bind});
    OPEN(b, b_options);
    a.connect(dialled, b.transport->bound());
    ASSERT_TRUE(until([&] { return a.seen.count(StreamEvent::Kind::connected) == 1; },
                      [&] { poll_once(); }));
    ASSERT_TRUE(until([&] { return b.seen.count(StreamEvent::Kind::accepted) == 1; },
                      [&] { poll_once(); }));
    accepted = b.seen.first(StreamEvent::Kind::accepted).stream;
  }
  void poll_once() {
    a.poll_once();
    b.poll_once();
  }
  bool poll_until(const std::function<bool()>& done) {
    return until(done, [&] { poll_once(); });
  }
  // Polls both sides 20 times and expects no new events.
  void expect_no_events() {
    const std::size_t before = a.seen.events.size() + b.seen.events.size();
    for (int i = 0; i < 20; ++i) poll_once();
    EXPECT_EQ(a.seen.events.size() + b.seen.events.size(), before);
  }

  static constexpr StreamId dialled{7};
  Side a, b;
  StreamId accepted{};
};

}  // namespace starling::io

#define OPEN_PAIR(...)    \
  open_pair(__VA_ARGS__); \
  if (IsSkipped() || HasFatalFailure()) return
