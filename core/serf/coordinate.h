// Vivaldi network coordinates (Dabek et al. 2004), which estimate the round-trip time between
// members. See protocol/serf section 14.
//
// Each acked probe is a measurement. It moves the local coordinate as if a spring with the length
// of the round trip connected the two members. A coordinate has eight dimensions, a height for the
// latency common to all of a member's paths, and an adjustment for recent errors. The operations
// and their order match Serf's, so equal measurements give bit-identical results; for that reason,
// intermediate distances are truncated to nanoseconds. Values are in seconds unless they are
// Durations.
//
// No allocation. Not thread-safe.
#pragma once

#include <array>
#include <cstdint>

#include "core/base/rng.h"
#include "core/base/time.h"
#include "wire/ping_payload.h"

namespace starling {

// Converts exactly as Go's Duration.Seconds does.
double seconds_of(Duration duration);

// Returns the estimated round-trip time without adjustments, in seconds.
double raw_distance(const Coordinate& a, const Coordinate& b);
// Returns the estimated round-trip time, or Duration::min() if it is NaN or out of range.
Duration distance(const Coordinate& a, const Coordinate& b);

// Returns true if all components are finite.
bool is_valid(const Coordinate& coordinate);

// A median filter over the last round-trip times to one peer, which removes single outliers.
class LatencyFilter {
 public:
  static constexpr std::size_t size = 3;
  // Adds a sample and returns the median. With two samples, returns the larger.
  double push(double seconds);

 private:
  std::array<double, size> samples_{};  // oldest first
  std::uint32_t count_ = 0;
};

enum class CoordinateError : std::uint8_t {
  none,
  invalid,     // the peer's coordinate is not finite
  round_trip,  // negative or above round_trip_max
};

// Maintains the local coordinate.
class CoordinateClient {
 public:
  static constexpr std::size_t window = 20;  // measurements that the adjustment averages over
  static constexpr Duration round_trip_max = std::chrono::seconds(10);

  // `seed` drives the random direction in which members at the same point move apart.
  explicit CoordinateClient(std::uint64_t seed) : rng_(seed) {}

  // Returns the error that update() would return for this measurement.
  static CoordinateError validate(const Coordinate& peer, Duration round_trip);
  // Applies one measurement. `filter` belongs to the peer. Changes nothing on error.
  CoordinateError update(LatencyFilter& filter, const Coordinate& peer, Duration round_trip);

  const Coordinate& coordinate() const { return coordinate_; }
  void set_coordinate(const Coordinate& coordinate) { coordinate_ = coordinate; }
  // Returns how often the coordinate was reset because an update made it non-finite.
  std::uint64_t resets() const { return resets_; }

 private:
  void apply_force(double force, const Coordinate& other);
  void update_vivaldi(const Coordinate& peer, double seconds);
  void update_adjustment(const Coordinate& peer, double seconds);
  void update_gravity();

  Coordinate coordinate_;
  std::array<double, window> errors_{};  // ring of recent estimation errors; kept across a reset
  std::size_t next_error_ = 0;
  std::uint64_t resets_ = 0;
  Rng rng_;
};

}  // namespace starling
