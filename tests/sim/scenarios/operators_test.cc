#include <gtest/gtest.h>

#include "sim/scenarios/operators/campaign.h"

namespace starling::sim {
namespace {

TEST(Operators, SeedRepeatsItsRunWithAndWithoutATrace) {
  const Features features = sample_features(7);
  EXPECT_EQ(run_operators(7, features).hash,
            run_operators(7, features, [](std::string_view) {}).hash);
}

TEST(Operators, FeatureNamesRoundTrip) {
  const Features all = Features::between(Feature::cells, Feature::reverted_vm);
  EXPECT_EQ(all.list().size(), feature_count);
  EXPECT_EQ(Features::from(all.text()), all);
  EXPECT_FALSE(Features::from("cells,unknown"));
}

TEST(Operators, RevertRepeatsNoEventAfterAPartitionOrAFurtherRestart) {
  using enum Feature;
  const Features features{
      data_dir,  rejoin,     steps_in_faults, events,          large_events, handlers,
      partition, pause,      slow_consumer,   rolling_restart, power_cut,    disk_fault,
      crash,     crash_loop, wrong_clock,     restored_disk,   reverted_vm};
  for (const std::uint64_t seed : {328u, 420u, 514u})
    EXPECT_TRUE(run_operators(seed, features).ok()) << seed;
}

TEST(Operators, DuplicatedStatusDoesNotStallARepair) {
  using enum Feature;
  EXPECT_TRUE(run_operators(2164, Features{events, large_events, queries, kv, detect, loss, jitter,
                                           competing_traffic, small_mtu, partition, udp_blocked})
                  .ok());
}

TEST(Operators, SeedsThatHaveFoundFaultsPass) {
  // A slow repair, a lost refusal, a failing journal at an exit, a power cut after joins, and a
  // reverted VM.
  for (const std::uint64_t seed : {1414u, 2276u, 2288u, 2364u, 2796u})
    EXPECT_TRUE(run_operators(seed, sample_features(seed)).ok()) << seed;
}

TEST(Operators, CellSeedsThatHaveFoundFaultsPass) {
  // A saved contact and a former bridge that leave, a stall between cells, a cold start without
  // UDP after a leave, a key change after half of the fleet has exited, a seed that restarts
  // without UDP, a power loss soon after a revert, and two emptied cells with failed bridges.
  for (const std::uint64_t seed :
       {1125u, 2039u, 1504u, 2862u, 43206u, 72117u, 540111u, 721344u, 763598u})
    EXPECT_TRUE(run_operators(seed, sample_features(seed)).ok()) << seed;
}

TEST(Operators, GapAfterAPowerCutDoesNotWaitOnceForEachPeersCheckpoint) {
  EXPECT_TRUE(run_operators(3103333, sample_features(3103333)).ok());
}

TEST(Operators, OnlyMemberOfACellRejoinsWithoutTheStartDelay) {
  EXPECT_TRUE(run_operators(4200257, sample_features(4200257)).ok());
}

TEST(Operators, SeedAtANewAddressIsNotReadyBeforeItsCellHasMerged) {
  for (const std::uint64_t seed : {4300757u, 4301774u})
    EXPECT_TRUE(run_operators(seed, sample_features(seed)).ok()) << seed;
}

TEST(Operators, LastMemberOfALeavingCellWaitsUntilAContactHasItsStore) {
  EXPECT_TRUE(run_operators(4501744, sample_features(4501744)).ok());
}

TEST(Operators, SubscriberLearnsOfALeaveThatItsCellHasReaped) {
  EXPECT_TRUE(run_operators(4604476, sample_features(4604476)).ok());
}

TEST(Operators, ReinstalledSeedWhosePeerWasPausedReportsItsWritesAtALeave) {
  EXPECT_TRUE(run_operators(4606167, sample_features(4606167)).ok());
}

TEST(Operators, StallIsReportedAlthoughTheLastRelayHasLeftTheBackbone) {
  EXPECT_TRUE(run_operators(6000325, sample_features(6000325)).ok());
}

TEST(Operators, NewBridgeKeepsTheDirectoryThatItsPeersSuspect) {
  EXPECT_TRUE(run_operators(6004682, sample_features(6004682)).ok());
}

TEST(Operators, SearchInOtherCellsEndsSoonAfterAPowerCut) {
  EXPECT_TRUE(run_operators(54000612, sample_features(54000612)).ok());
}

TEST(Operators, StopWithoutUdpReportsItsWritesAlthoughTheBackboneReturnsMeanwhile) {
  EXPECT_TRUE(run_operators(52000444, sample_features(52000444)).ok());
}

TEST(Operators, RestoredMachineRepeatsNoIdOfAFleetQuery) {
  EXPECT_TRUE(run_operators(59000357, sample_features(59000357)).ok());
}

TEST(Operators, BridgeReportsAStallAlthoughItReceivesLaterEventsAsAMemberFirst) {
  EXPECT_TRUE(run_operators(67000468, sample_features(67000468)).ok());
}

TEST(Operators, LeaveBehindABlockedBackboneLosesNoWrite) {
  EXPECT_TRUE(run_operators(7200002, sample_features(7200002)).ok());
}

TEST(Operators, RepairContinuesSoonAfterALateAndALostResponse) {
  EXPECT_TRUE(run_operators(7200334, sample_features(7200334)).ok());
}

TEST(Operators, LoneReplicaReplacesItsSignedEntryFromTheFuture) {
  EXPECT_TRUE(run_operators(720040, sample_features(720040)).ok());
}

TEST(Operators, LastMemberOfACutOffCellReportsItsUnackedEvent) {
  EXPECT_TRUE(run_operators(763949, sample_features(763949)).ok());
}

}  // namespace
}  // namespace starling::sim
