//! The keys of encrypted backups.

use test_support::Cluster;

/// Public and private keys from `age-keygen`, which protect nothing but the data of these tests.
pub const KEYS: [(&str, &str); 3] = [
    (
        "age1ee423zlvugxqtek3geeznfpj2d4g9yght9c6ng9zr7vvzqk3dsrs7v4y38",
        "AGE-SECRET-KEY-1DX9P56WT3D89T9EHXUN46J86R2WTCX8CSVL79ZUV6X3R8E9A3AQS0VZCQ6",
    ),
    (
        "age1f8ycuxllmtvnt29shsm5hvl053z7g3cfwryht54vrmkm2qkes3ds5tzqqe",
        "AGE-SECRET-KEY-1E6LH0X7KRF4E9ZC9GULFTWFDSLA8NLL74WM8RRA6QUCLCP4KVZAS3SYDF3",
    ),
    (
        "age1p2wwxsk5lqt33jtqmff8quyzahdt6x0sd0v546nwkpzejervd4zqzpun6u",
        "AGE-SECRET-KEY-16J57K4RSXQM0R85CMT9PRD9YMR8X3FV5N92GEWKXRH743HPF73HQ752VD3",
    ),
];

/// Writes each private key to `keyN.txt` beside the config.
pub fn write_keys(cluster: &Cluster) {
    for (number, (public, private)) in KEYS.iter().enumerate() {
        let text = format!("# public key: {public}\n{private}\n");
        let file = cluster.file().with_file_name(format!("key{number}.txt"));
        std::fs::write(file, text).expect("write the key");
    }
}
