#include "lib/c/open_requests.h"

#include <gtest/gtest.h>

namespace starling::test {
namespace {

TEST(OpenRequests, UnreadCompletionsCauseBackpressure) {
  capi::PendingEvents events(1);
  capi::OpenRequests requests(events);
  for (std::size_t i = 0; i < requests.requests_max; ++i)
    requests.complete(requests.open(), Error());
  EXPECT_EQ(requests.open(), STARLING_EBUSY);
  starling_event event;
  events.pop({&event, 1});
  EXPECT_GT(requests.open(), 0);
}

TEST(OpenRequests, StopCompletesEachRequestOnce) {
  capi::PendingEvents events(1);
  capi::OpenRequests requests(events);
  const starling_request id = requests.open();
  requests.stop();
  requests.complete(id, Error());
  starling_event event{};
  events.pop({&event, 1});
  EXPECT_EQ(event.result, STARLING_ESTOPPED);
  EXPECT_TRUE(events.empty());
}

}  // namespace
}  // namespace starling::test
