#include "io/transport_options.h"

#include <gtest/gtest.h>

namespace starling::io {

namespace {

TEST(TransportOptions, ParsesChoiceNames) {
  EXPECT_EQ(transport_choice_from("auto"), TransportChoice::automatic);
  EXPECT_EQ(transport_choice_from("uring"), TransportChoice::uring);
  EXPECT_EQ(transport_choice_from("sockets"), TransportChoice::sockets);
  EXPECT_EQ(transport_choice_from("dpdk"), TransportChoice::dpdk);
  EXPECT_FALSE(transport_choice_from("epoll"));
}

}  // namespace

}  // namespace starling::io
