#include "node/order/state.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using SharedOrderState = OrderCluster;

TEST_F(SharedOrderState, SequencerServesItsOwnMemberWithoutTheNetwork) {
  Node& alone = add_sequencer();
  alone.drops_messages = true;
  const auto outcome = alone.total("a");
  run(10ms);
  EXPECT_TRUE(outcome->ok());
  EXPECT_EQ(alone.got.names, Texts{"a"});
}

TEST(QuotedText, ControlCharactersAreReplaced) {
  EXPECT_EQ(in_quotes("a\n\x7f b"), "\"a?? b\"");
}

}  // namespace
}  // namespace starling::order
