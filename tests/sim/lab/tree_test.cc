#include "sim/lab/tree.h"

#include <gtest/gtest.h>

namespace starling::sim::lab {
namespace {

TEST(LabTree, EveryMemberReceivesOneCopy) {
  for (const std::uint32_t members : {1u, 9u, 10u, 5'000u}) {
    const Tree tree(members, Random(members));
    std::vector<int> copies(members);
    std::vector<Tree::Branch> open{tree.covered_by(0, 0)}, branches;
    while (!open.empty()) {
      const Tree::Branch branch = open.back();
      open.pop_back();
      const std::uint32_t relay = branch.begin + branch.size() / 2;
      ++copies[relay];
      tree.branches_of(relay, branch.depth, branches);
      open.insert(open.end(), branches.begin(), branches.end());
    }
    EXPECT_EQ(copies, std::vector<int>(members, 1)) << members;
  }
}

TEST(LabTree, SenderServesEightPeersDirectly) {
  std::vector<Tree::Branch> branches;
  Tree(9, Random(1)).branches_of(4, 0, branches);
  ASSERT_EQ(branches.size(), 8u);
  for (const Tree::Branch& branch : branches) EXPECT_EQ(branch.depth, tree_leaf_depth);
}

TEST(LabTree, AckTimeoutDoublesAfterThirdAttempt) {
  using std::chrono::milliseconds;
  EXPECT_EQ(tree_ack_timeout(milliseconds(1), 3), milliseconds(10));
  EXPECT_EQ(tree_ack_timeout(milliseconds(1), 5), milliseconds(40));
  EXPECT_EQ(tree_ack_timeout(milliseconds(100), 1), milliseconds(400));
}

}  // namespace
}  // namespace starling::sim::lab
