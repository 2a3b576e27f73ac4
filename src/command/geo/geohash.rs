//! Places on earth as scores, and which scores a search has to look at.
//!
//! A grid divides longitudes and latitudes into 2^step parts each. A cell's number takes its bits from
//! both in turn, longitude first, so that cells near each other mostly have numbers near each other.
//! A score is the number of a cell of the finest grid.
//!
//! Formulas and their order are those of Redis, as are the results. Trigonometric functions are
//! those of `libm`, the same on every processor: a distance may become a score, and then all nodes
//! must store the same. It may differ from that of Redis in the last bit, which depends on the C
//! library there.

use std::ops::Range;

/// Parts of the finest grid, as a power of two.
const STEP_MAX: u32 = 26;
const EARTH_RADIUS_M: f64 = 6_372_797.560856;
/// Half of the equator on the map of EPSG:3857, about.
const MAP_HALF_M: f64 = 20_037_726.37;
const RADIANS_PER_DEGREE: f64 = std::f64::consts::PI / 180.0;

/// Degrees that a grid divides.
#[derive(Clone, Copy)]
struct Axis {
    min: f64,
    max: f64,
}

/// Of scores: the map of EPSG:3857, which has no poles.
const LONGITUDES: Axis = Axis { min: -180.0, max: 180.0 };
const LATITUDES: Axis = Axis { min: -85.05112878, max: 85.05112878 };
/// Of the geohashes that others exchange.
const STANDARD_LATITUDES: Axis = Axis { min: -90.0, max: 90.0 };

impl Axis {
    /// The part that these degrees are in. The greatest ones are in a part of their own.
    fn part(self, degrees: f64, step: u32) -> u32 {
        ((degrees - self.min) / (self.max - self.min) * f64::from(1u32 << step)) as u32
    }

    /// Where a part begins.
    fn start(self, part: u32, step: u32) -> f64 {
        self.min + f64::from(part) / f64::from(1u32 << step) * (self.max - self.min)
    }

    fn middle(self, part: u32, step: u32) -> f64 {
        let sum = self.start(part, step) + self.start(part.wrapping_add(1), step);
        (sum / 2.0).clamp(self.min, self.max)
    }
}

/// A place, in degrees.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// East of Greenwich.
    pub longitude: f64,
    /// North of the equator.
    pub latitude: f64,
}

impl Point {
    /// `None`: it is not on the map.
    pub fn new(longitude: f64, latitude: f64) -> Option<Point> {
        let on_map = (LONGITUDES.min..=LONGITUDES.max).contains(&longitude)
            && (LATITUDES.min..=LATITUDES.max).contains(&latitude);
        on_map.then_some(Point { longitude, latitude })
    }

    /// The score that stands for it.
    pub fn score(self) -> f64 {
        Cell::of(self, STEP_MAX).number() as f64
    }

    /// The middle of the cell with this score. Scores that are no cell's have a place, too.
    pub fn of_score(score: f64) -> Point {
        let cell = Cell::numbered(truncated(score), STEP_MAX);
        Point {
            longitude: LONGITUDES.middle(cell.longitude, STEP_MAX),
            latitude: LATITUDES.middle(cell.latitude, STEP_MAX),
        }
    }

    /// The standard geohash: 50 bits as ten characters, and a zero.
    pub fn geohash(self) -> String {
        const CHARACTERS: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";
        let latitude = STANDARD_LATITUDES.part(self.latitude, STEP_MAX);
        let number = Cell { latitude, ..Cell::of(self, STEP_MAX) }.number();
        let bits = (0..10).map(|place| number >> (47 - 5 * place) & 31);
        bits.map(|bits| char::from(CHARACTERS[bits as usize])).chain(['0']).collect()
    }

    /// Returns the distance in metres, along a great circle of a round earth.
    pub fn distance(self, other: Point) -> f64 {
        defined(self.distance_or_nan(other))
    }

    /// Like [`Point::distance`], but rounding can make the result NaN for opposite points, as in cluster version 1.
    pub fn distance_or_nan(self, other: Point) -> f64 {
        let [longitude, other_longitude] = [self.longitude, other.longitude].map(radians);
        let [latitude, other_latitude] = [self.latitude, other.latitude].map(radians);
        let east = libm::sin((other_longitude - longitude) / 2.0);
        if east == 0.0 {
            return self.distance_north(other);
        }
        let north = libm::sin((other_latitude - latitude) / 2.0);
        let cosines = libm::cos(latitude) * libm::cos(other_latitude);
        let haversine = north * north + cosines * east * east;
        2.0 * EARTH_RADIUS_M * libm::asin(haversine.sqrt())
    }

    /// Between their circles of latitude.
    fn distance_north(self, other: Point) -> f64 {
        EARTH_RADIUS_M * (radians(other.latitude) - radians(self.latitude)).abs()
    }
}

fn radians(degrees: f64) -> f64 {
    degrees * RADIANS_PER_DEGREE
}

fn degrees(radians: f64) -> f64 {
    radians / RADIANS_PER_DEGREE
}

/// A score without its fraction, as x86 makes it unsigned.
fn truncated(score: f64) -> u64 {
    const SIGN: f64 = (1u64 << 63) as f64;
    match () {
        () if score < -SIGN => 1 << 63,
        () if score < SIGN => score as i64 as u64,
        () if score < 2.0 * SIGN => score as u64,
        () => 0,
    }
}

/// A cell of the grid of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cell {
    longitude: u32,
    latitude: u32,
    step: u32,
}

impl Cell {
    fn of(point: Point, step: u32) -> Cell {
        Cell {
            longitude: LONGITUDES.part(point.longitude, step),
            latitude: LATITUDES.part(point.latitude, step),
            step,
        }
    }

    fn numbered(number: u64, step: u32) -> Cell {
        Cell { longitude: every_other_bit(number >> 1), latitude: every_other_bit(number), step }
    }

    fn number(self) -> u64 {
        spread(self.longitude) << 1 | spread(self.latitude)
    }

    /// The cell so many to the east and to the north; behind the map's edge it begins anew.
    fn neighbour(self, (east, north): (i32, i32)) -> Cell {
        let moved = |part: u32, by: i32| match by {
            0 => part,
            by => part.wrapping_add_signed(by) & ((1 << self.step) - 1),
        };
        let (longitude, latitude) = (moved(self.longitude, east), moved(self.latitude, north));
        Cell { longitude, latitude, ..self }
    }

    fn bounds(self) -> Bounds {
        Bounds {
            west: LONGITUDES.start(self.longitude, self.step),
            south: LATITUDES.start(self.latitude, self.step),
            east: LONGITUDES.start(self.longitude + 1, self.step),
            north: LATITUDES.start(self.latitude + 1, self.step),
        }
    }

    /// The scores of all that is in it.
    fn scores(self) -> Range<f64> {
        let shift = 2 * (STEP_MAX - self.step);
        let number = self.number();
        (number << shift) as f64..((number + 1) << shift) as f64
    }
}

/// Halves of a word that is spread, smaller and smaller ones.
const SPREAD: [(u32, u64); 5] = [
    (16, 0x0000_ffff_0000_ffff),
    (8, 0x00ff_00ff_00ff_00ff),
    (4, 0x0f0f_0f0f_0f0f_0f0f),
    (2, 0x3333_3333_3333_3333),
    (1, 0x5555_5555_5555_5555),
];

/// Puts a zero before each bit.
fn spread(part: u32) -> u64 {
    SPREAD.iter().fold(u64::from(part), |bits, (shift, mask)| (bits | bits << shift) & mask)
}

/// The opposite: takes the lowest bit, the third, and so on.
fn every_other_bit(number: u64) -> u32 {
    let mut bits = number & SPREAD[4].1;
    for place in (0..4).rev() {
        bits = (bits | bits >> SPREAD[place + 1].0) & SPREAD[place].1;
    }
    (bits | bits >> SPREAD[0].0) as u32
}

/// In degrees.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Bounds {
    west: f64,
    south: f64,
    east: f64,
    north: f64,
}

/// What is searched around a point; lengths in metres.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    /// All that is so near.
    Circle {
        /// Its radius.
        radius: f64,
    },
    /// A rectangle whose sides point north and east.
    Rectangle {
        /// From west to east.
        width: f64,
        /// From south to north.
        height: f64,
    },
}

/// A part of the map.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Area {
    /// Its middle.
    pub centre: Point,
    /// What is around that.
    pub shape: Shape,
}

impl Area {
    /// How far from the centre a point is, in metres; `None`: it is not in the area.
    pub fn distance(&self, point: Point, measure: Measure) -> Option<f64> {
        let distance = measure(self.centre, point);
        let outside = match self.shape {
            Shape::Circle { radius } => distance > radius,
            Shape::Rectangle { width, height } => {
                // Degrees of longitude are as wide as they are where the point is.
                let beside = Point { longitude: self.centre.longitude, ..point };
                point.distance_north(self.centre) > height / 2.0
                    || measure(point, beside) > width / 2.0
            }
        };
        (!outside).then_some(distance)
    }

    /// The scores of all that may be in the area, in the order in which Redis looks at them: those of
    /// the centre's cell and of cells around it.
    pub fn scores(&self) -> Vec<Range<f64>> {
        const NEIGHBOURS: [(i32, i32); 8] =
            [(0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1)];
        let bounds = self.bounds();
        let mut cell = Cell::of(self.centre, self.step());
        if cell.step > 1 && !reaches(cell, bounds) {
            cell = Cell::of(self.centre, cell.step - 1);
        }
        let covered = cell.bounds();
        let mut cells = vec![cell];
        for (east, north) in NEIGHBOURS {
            // The area ends within the centre's cell on that side.
            let needless = east < 0 && covered.west < bounds.west
                || east > 0 && covered.east > bounds.east
                || north < 0 && covered.south < bounds.south
                || north > 0 && covered.north > bounds.north;
            let neighbour = cell.neighbour((east, north));
            // With few cells the one to the east is also the one to the west.
            let repeated = cells.len() > 1 && cells.last() == Some(&neighbour);
            let skipped = needless && cell.step > 1 || repeated;
            if !skipped {
                cells.push(neighbour);
            }
        }
        cells.into_iter().map(Cell::scores).collect()
    }

    /// The finest grid on which the centre's cell and those around it cover the area, or nearly so.
    fn step(&self) -> u32 {
        let mut reach = match self.shape {
            Shape::Circle { radius } => radius,
            Shape::Rectangle { width, height } => {
                (width / 2.0 * (width / 2.0) + height / 2.0 * (height / 2.0)).sqrt()
            }
        };
        if reach == 0.0 {
            return STEP_MAX;
        }
        let mut step = -1;
        while reach < MAP_HALF_M {
            reach *= 2.0;
            step += 1;
        }
        // Cells are narrower towards the poles.
        let latitude = self.centre.latitude.abs();
        step -= i32::from(latitude > 66.0) + i32::from(latitude > 80.0);
        step.clamp(1, STEP_MAX as i32) as u32
    }

    fn bounds(&self) -> Bounds {
        let Point { longitude, latitude } = self.centre;
        let (width, height) = match self.shape {
            Shape::Circle { radius } => (radius, radius),
            Shape::Rectangle { width, height } => (width / 2.0, height / 2.0),
        };
        let north = degrees(height / EARTH_RADIUS_M);
        // Where degrees of longitude are narrowest.
        let edge = if latitude < 0.0 { latitude - north } else { latitude + north };
        let east = degrees(width / EARTH_RADIUS_M / libm::cos(radians(edge)));
        Bounds {
            west: longitude - east,
            south: latitude - north,
            east: longitude + east,
            north: latitude + north,
        }
    }
}

/// Returns the distance between two points in metres.
pub type Measure = fn(Point, Point) -> f64;

/// Replaces the NaN of [`Point::distance_or_nan`] by the distance between opposite points.
pub fn defined(metres: f64) -> f64 {
    if metres.is_nan() { EARTH_RADIUS_M * std::f64::consts::PI } else { metres }
}

/// Whether the cells around this one go as far as the bounds.
fn reaches(cell: Cell, bounds: Bounds) -> bool {
    let neighbour = |east, north| cell.neighbour((east, north)).bounds();
    neighbour(0, 1).north >= bounds.north
        && neighbour(0, -1).south <= bounds.south
        && neighbour(1, 0).east >= bounds.east
        && neighbour(-1, 0).west <= bounds.west
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::double::{print_coordinate, print_distance};

    fn point(longitude: f64, latitude: f64) -> Point {
        Point::new(longitude, latitude).expect("on the map")
    }

    #[test]
    fn scores_places_and_geohashes_are_those_of_redis() {
        // What redis-server answers to GEOADD, ZSCORE, GEOPOS and GEOHASH.
        for (longitude, latitude, score, east, north, geohash) in [
            (
                13.361389,
                38.115556,
                3_479_099_956_230_698.0,
                "13.36138933897018433",
                "38.11555639549629859",
                "sqc8b49rny0",
            ),
            (
                -122.419416,
                37.774929,
                1_367_859_919_124_605.0,
                "-122.41941779851913452",
                "37.77492789249853189",
                "9q8yyk8yuu0",
            ),
            (
                151.209296,
                -33.86882,
                3_252_046_221_958_826.0,
                "151.20929449796676636",
                "-33.86882119711083305",
                "r3gx2f75zf0",
            ),
            (
                0.0,
                0.0,
                3_377_699_720_527_872.0,
                "0.00000268220901489",
                "0.00000126736058093",
                "s0000000000",
            ),
            (
                -180.0,
                -85.05112878,
                0.0,
                "-179.99999731779098511",
                "-85.05112751263942528",
                "00bh0hbj200",
            ),
            (
                180.0,
                85.05112878,
                13_510_798_882_111_488.0,
                "180",
                "85.0511287799999991",
                "bp05b5048p0",
            ),
        ] {
            let found = point(longitude, latitude).score();
            assert_eq!(found, score, "{longitude} {latitude}");
            let place = Point::of_score(found);
            assert_eq!(print_coordinate(place.longitude), east);
            assert_eq!(print_coordinate(place.latitude), north);
            assert_eq!(place.geohash(), geohash);
        }
    }

    #[test]
    fn every_score_has_a_place() {
        // As redis-server answers after ZADD.
        let north_east = ("180", "85.0511287799999991");
        let south_west = ("-179.99999731779098511", "-85.05112751263942528");
        for (score, (longitude, latitude)) in [
            (0.5, south_west),
            (-1.5, north_east),
            (9.3e18, north_east),
            (1e30, south_west),
            (-1e30, ("180", south_west.1)),
            (f64::INFINITY, south_west),
            (f64::NEG_INFINITY, ("180", south_west.1)),
        ] {
            let place = Point::of_score(score);
            assert_eq!(print_coordinate(place.longitude), longitude, "{score}");
            assert_eq!(print_coordinate(place.latitude), latitude, "{score}");
        }
    }

    #[test]
    fn only_the_map_has_points() {
        for (longitude, latitude) in
            [(180.1, 0.0), (-181.0, 0.0), (0.0, 85.0512), (0.0, -90.0), (f64::INFINITY, 0.0)]
        {
            assert_eq!(Point::new(longitude, latitude), None);
        }
    }

    #[test]
    fn distances_are_those_of_redis() {
        for (from, to, distance) in [
            ((13.361389, 38.115556), (15.087269, 37.502669), "166274.1516"),
            ((-122.419416, 37.774929), (151.209296, -33.86882), "11951033.4435"),
            ((179.9, -17.8), (-179.9, -17.7), "23928.6107"),
            ((180.0, 85.05112878), (-180.0, -85.05112878), "18919844.5891"),
            ((0.0, 0.0), (0.0, 0.0), "0.0000"),
        ] {
            let [from, to] = [from, to]
                .map(|(longitude, latitude)| Point::of_score(point(longitude, latitude).score()));
            assert_eq!(print_distance(from.distance(to)), distance);
        }
    }

    /// The members in the area, in the order in which its scores meet them.
    fn search(members: &[(f64, String)], area: Area) -> String {
        let mut found = Vec::new();
        for scores in area.scores() {
            let mut near = members.iter().filter(|(score, _)| scores.contains(score));
            found.extend(near.by_ref().filter_map(|(score, name)| {
                area.distance(Point::of_score(*score), Point::distance).map(|_| name.as_str())
            }));
        }
        found.join(" ")
    }

    #[test]
    fn searches_find_what_redis_finds_in_the_same_order() {
        // Members on a grid around the centre, called by how far they are from it in degrees.
        let away = [-3i8, -1, 0, 1, 3];
        let mut members = Vec::new();
        for (east, north) in away.iter().flat_map(|east| away.map(|north| (*east, north))) {
            let place = point(15.0 + f64::from(east), 37.0 + f64::from(north));
            members.push((place.score(), format!("{east},{north}")));
        }
        members.sort_by(|a, b| a.0.total_cmp(&b.0));
        let rectangle = |width_km: f64, height_km: f64| Shape::Rectangle {
            width: width_km * 1000.0,
            height: height_km * 1000.0,
        };
        let near = "-1,-1 -1,0 0,-1 0,0 1,-1 1,0 -1,1 0,1 1,1";
        for (shape, found) in [
            (Shape::Circle { radius: 200_000.0 }, near),
            (Shape::Circle { radius: 120_000.0 }, "0,-1 0,0 1,0 0,1 -1,0"),
            (Shape::Circle { radius: 0.0 }, ""),
            (rectangle(400.0, 400.0), near),
            (rectangle(800.0, 100.0), "-3,0 -1,0 0,0 1,0 3,0"),
            (rectangle(170.0, 700.0), "0,-3 0,-1 0,0 0,1 0,3"),
            (
                Shape::Circle { radius: 6_000_000.0 },
                "-3,-3 -1,-3 0,-3 1,-3 -3,-1 -3,0 -1,-1 -1,0 0,-1 0,0 1,-1 1,0 3,-3 3,-1 3,0 \
                 -3,1 -1,1 0,1 1,1 -3,3 -1,3 0,3 1,3 3,1 3,3",
            ),
        ] {
            let area = Area { centre: point(15.0, 37.0), shape };
            assert_eq!(search(&members, area), found, "{shape:?}");
        }
    }

    #[test]
    fn the_whole_map_is_searched_as_by_redis() {
        let places = [(-90.0, -40.0), (-90.0, 40.0), (90.0, -40.0), (90.0, 40.0)];
        let member = |(longitude, latitude)| {
            (point(longitude, latitude).score(), format!("{longitude},{latitude}"))
        };
        let members = places.map(member);
        for (centre, found) in [
            (point(0.0, 0.0), "90,40 90,-40 -90,40 -90,-40"),
            (point(179.99, 85.0), "90,40 90,-40 -90,40 -90,-40"),
            (point(-180.0, -85.0), "-90,-40 -90,40 90,-40 90,40"),
            // The last degree has a cell of its own, whose neighbours are all in the east.
            (point(180.0, 85.0), "90,40 90,-40"),
        ] {
            let area = Area { centre, shape: Shape::Circle { radius: 1e9 } };
            assert_eq!(search(&members, area), found, "{centre:?}");
        }
    }
}
